/* access_log.h - the log's lines about requests: who asked for what, from where, and how it ended.
 *
 * A change has one line, on the node that the client has reached. The logger never cuts it, because
 * only a token that may change things can cause one. The same holds for a backup. Refusals and
 * sign-ins are cut when they repeat.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_ACCESS_LOG_H
#define POSTOFFICE_HTTP_ACCESS_LOG_H

#include "base/logger.h"
#include "http/server/request.h"

/* `is_gone`: the client has left, and does not get this status. */
void access_log_answer(struct request *request, int status, bool is_gone);
void access_log_sign_in(const struct request *request, struct slice who);
void access_log_backup(const struct request *request);
/* Logs that the request changes the log level, whatever the old and the new level are. */
void access_log_level(const struct request *request, enum logger_level level);

#endif
