/* pubsub_message.h - a message as Google Cloud Pub/Sub takes it by REST, and what Pub/Sub answers;
 * without I/O.
 *
 *     {"data": BASE64, "attributes": {"postoffice-id": PUBLIC_ID, ...},
 *      "orderingKey": KEY}
 *
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_PUBSUB_MESSAGE_H
#define POSTOFFICE_TARGETS_PUBSUB_MESSAGE_H

#include "base/codec.h"
#include "src/delivery/common/target.h"

/* Google's limits. */
enum {
    PUBSUB_MESSAGES = 1000,               /* The most messages in a request. */
    PUBSUB_BODY_BYTES = 10 * 1024 * 1024, /* The largest body of a request, as it is sent. */
    PUBSUB_ATTRIBUTES = 100,
};

/* Adds the message; `data` is its body in the publisher's format. */
void pubsub_message_write(struct encoder *out, const struct delivery_send *send, struct slice data,
                          const char *public_id);
/* Returns a static text that says why Pub/Sub can never accept the message, or NULL.
 * `length` is the message's size as written by pubsub_message_write(). */
const char *pubsub_message_refusal(const struct delivery_send *send, size_t length);
/* Returns the ordering key of a message; empty: none. */
struct slice pubsub_ordering_key(const struct delivery_send *send);

/* ---- Names ---- */

/* Finds project and topic in "TOPIC" or "projects/PROJECT/topics/TOPIC". Returns what is wrong with
 * the target (static), or NULL. */
const char *pubsub_target_read(struct slice target, struct slice *ret_project,
                               struct slice *ret_topic);
/* Writes the URL to publish to, with a NUL. `endpoint` ends without a slash. */
void pubsub_url_write(struct encoder *out, const char *endpoint, struct slice target);

/* ---- Answers ---- */

enum pubsub_fault {
    PUBSUB_BUSY,        /* A failure from which Pub/Sub recovers by itself. */
    PUBSUB_SLOW_DOWN,   /* The requests exceed the quota. */
    PUBSUB_CREDENTIALS, /* The credentials were not accepted. */
    PUBSUB_SETUP,       /* A user must repair the topic, rights, billing or schema. */
    PUBSUB_INVALID,     /* At least one message of the request is refused. */
};

/* Classifies a response that is not a 2xx. Writes its meaning and Google's own message to
 * `ret_words`, in less than BOUND_RESPONSE_KEPT bytes. */
enum pubsub_fault pubsub_answer_read(uint16_t status, struct slice body, struct encoder *ret_words);

#endif
