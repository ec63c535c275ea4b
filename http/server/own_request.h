/* own_request.h - sends requests to this node's own API, without a connection, as an admin. They
 * are not forwarded, so writes get 503 while another node leads.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_OWN_REQUEST_H
#define POSTOFFICE_HTTP_OWN_REQUEST_H

#include "http/server/server.h"

struct own_request {
    const char *caller; /* The name that the audit log shows. */
    const char *method;
    const char *target; /* The path and the query. */
    struct slice body;  /* The body: JSON, or empty. */
};

/* Called exactly once, maybe before own_request_send() returns. The body is borrowed. */
typedef void own_answer(void *context, int status, struct slice body);

void own_request_send(struct http_server *server, const struct own_request *request,
                      own_answer *done, void *context);

#endif
