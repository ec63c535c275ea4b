/* inbox_checks.h - answers the requests by which senders check an inbox's URL. They carry no event,
 * so nothing is stored. Thread: the loop. */
#ifndef POSTOFFICE_HTTP_INBOX_CHECKS_H
#define POSTOFFICE_HTTP_INBOX_CHECKS_H

#include "http/server/request.h"

/* These answer a check, and return whether the request was one. The first handles requests without
 * credentials, of any method. The second handles those whose token or signature is right. */
bool inbox_answer_open_check(struct request *request, const struct inbox_options *inbox);
bool inbox_answer_signed_check(struct request *request, const struct inbox_options *inbox);

/* Answers a stored request with 200, and with its challenge if it has one. */
void inbox_answer_stored(struct request *request, const struct inbox_options *inbox);

#endif
