/* idempotency_key.h - reads the header Idempotency-Key, which has 1 to 255 visible ASCII characters
 * and is given once.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_IDEMPOTENCY_KEY_H
#define POSTOFFICE_HTTP_IDEMPOTENCY_KEY_H

#include "http/server/request.h"

/* Returns the key and the body's hash, in the request's arena. Returns NULL without such a header,
 * or if there is any problem. */
const struct idempotency *idempotency_key_read(struct request *request, enum idempotent_route route,
                                               struct problem *problem);

/* Does the same for a replay, whose hash also covers the publisher. */
const struct idempotency *idempotency_key_of_replay(struct request *request, uint32_t publisher_id,
                                                    struct problem *problem);

/* In a batch each line has its own key. The first function returns the request's key, or an empty
 * text. The second returns KEY:number for a line, or NULL without a key. */
struct slice idempotency_key_of_lines(struct request *request, struct problem *problem);
const struct idempotency *idempotency_key_line(struct request *request, struct slice key,
                                               uint32_t number, struct slice line);
/* Returns the key that a line has itself, or NULL with a problem. The hash leaves out the value of
 * its traceparent, because a repetition may have another. */
const struct idempotency *idempotency_key_own(struct request *request, const struct body_line *own,
                                              struct slice line, struct problem *problem);
/* Does the same for a single message, which may so repeat a line of a batch. A header must have the
 * same key. */
const struct idempotency *idempotency_key_in_body(struct request *request,
                                                  const struct body_line *own,
                                                  struct problem *problem);

#endif
