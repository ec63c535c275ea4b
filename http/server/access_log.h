/* access_log.h - the log's lines about requests: who asked for what, from where, and how it ended.
 *
 * Each change gets one line, on the node that the client has reached. The logger never suppresses
 * these lines, because only a token that may change things can cause them. The same holds for a
 * backup. Lines about refusals and sign-ins are suppressed when they repeat.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_ACCESS_LOG_H
#define POSTOFFICE_HTTP_ACCESS_LOG_H

#include "base/logger.h"
#include "http/server/request.h"

/* Logs how a request has ended. `who` names its token, even if that no longer works. `is_gone` says
 * that the client has left, and does not get the status. */
void access_log_answer(struct request *request, struct slice who, int status, bool is_gone);
void access_log_sign_in(const struct request *request, struct slice who);
void access_log_backup(const struct request *request);
/* Logs that the request changes the log level, whatever the old and the new level are. */
void access_log_level(const struct request *request, enum logger_level level);

#endif
