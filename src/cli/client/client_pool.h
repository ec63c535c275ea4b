/* client_pool.h - sends several requests to a node's API at once, each over its own persistent
 * connection. Thread: main. */
#ifndef POSTOFFICE_CLI_CLIENT_POOL_H
#define POSTOFFICE_CLI_CLIENT_POOL_H

#include "client.h"

struct client_pool;

/* Creates a pool from the same flags as client_new(). */
struct client_pool *client_pool_new(const struct invocation *invocation);
void client_pool_free(struct client_pool *pool);

/* Copies the request and starts it. `context` comes back with its answer. */
void client_pool_send(struct client_pool *pool, const struct client_request *request,
                      const void *context);

struct pool_answer {
    /* The client that sent the request, for client_report(). */
    const struct client *client;
    struct answer answer;
    const void *context;
};

/* Waits for the next answer, which is valid until the next call on the pool. Returns false if no
 * request is in flight. */
bool client_pool_take(struct client_pool *pool, struct pool_answer *ret);

#endif
