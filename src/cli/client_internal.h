/* client_internal.h - the parts of client.c that event_wait.c and client_pool.c need to run
 * transfers of their own. Thread: main. */
#ifndef POSTOFFICE_CLI_CLIENT_INTERNAL_H
#define POSTOFFICE_CLI_CLIENT_INTERNAL_H

#include "client.h"

#include <curl/curl.h>

/* Returns a new handle with the client's settings. The caller frees it before the client. */
CURL *client_new_handle(const struct client *client);
/* Returns the URL with its credentials, unlike client_url(). */
const char *client_base(const struct client *client);
/* Returns the whole header line, or NULL. */
const char *client_authorization(const struct client *client);

/* These are the two halves of client_call(); the caller performs the transfer in between. The
 * request's body must stay valid until client_end(). */
CURL *client_begin(struct client *client, const struct client_request *request);
struct answer client_end(struct client *client, CURLcode code);

#endif
