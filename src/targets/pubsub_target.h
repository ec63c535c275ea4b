/* pubsub_target.h - a target that publishes messages to Google Cloud Pub/Sub.
 *
 *     send() --> batch of the publisher --next turn, or full--> request
 *                                                                  |
 *         result of each message <---- split in halves <--invalid--+
 *
 * Messages that are sent in one turn of the loop share a request, up to chunk_size and Google's
 * limits; a lone message goes at once. One bad message makes Google refuse the whole request: the
 * batch is halved until the bad one is alone.
 *
 * A publisher has at most max_in_flight requests under way. With an ordering the pipeline says
 * which messages share a request, and does the halving itself. A failure of such a batch counts
 * only for its first message. With a rate limit or on_poison "block", each ordered message has a
 * request of its own.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_PUBSUB_TARGET_H
#define POSTOFFICE_TARGETS_PUBSUB_TARGET_H

#include "src/delivery/common/target.h"
#include "src/targets/address/resolver.h"
#include "src/targets/address/target_proxy.h"
#include "src/targets/client/ca_store.h"
#include "src/targets/client/handshake_figures.h"
#include "src/targets/client/socket_share.h"

#define PUBSUB_ENDPOINT "https://pubsub.googleapis.com"

/* The parts are borrowed until the target is closed. */
struct pubsub_target_parts {
    uv_loop_t *loop;
    uint32_t requests_max; /* The most requests in flight at once. */
    struct socket_share *sockets;
    struct handshake_figures *figures; /* May be NULL. */
    struct ca_store *ca_store;
    struct resolver *resolver;
    const struct target_proxy *proxy; /* The proxy, which may change; NULL: none. */
    const char *endpoint;             /* The API's URL, without a slash at its end. */
    const char *credentials;          /* The source for google_token.h; NULL: send no token. */
};

struct delivery_target *pubsub_target_new(const struct pubsub_target_parts *parts);

#endif
