/* echo_mask.h - masks the secrets that a target repeats in its response, as in "unknown key X".
 * Responses are kept, and every reader sees them. Thread: the caller's. */
#ifndef POSTOFFICE_TARGETS_ECHO_MASK_H
#define POSTOFFICE_TARGETS_ECHO_MASK_H

#include "base/bounds.h"
#include "base/codec.h"

struct echo_mask {
    struct slice response;
    bool hidden[BOUND_RESPONSE_KEPT];
};

/* Begins to mask a response, which is borrowed. Only its first BOUND_RESPONSE_KEPT bytes count. */
void echo_mask_begin(struct echo_mask *mask, struct slice response);
/* Hides the secret, and also each long word in it, because a target may quote only the key
 * of "token=KEY", or escape a slash. A secret of up to three bytes is not hidden, since it
 * cannot be told from other text. */
void echo_mask_add(struct echo_mask *mask, struct slice secret);
/* Calls echo_mask_add() for the value of a request's header line "name: value". */
void echo_mask_add_header(struct echo_mask *mask, const char *line);
/* Appends the response, with SECRET_MASK in place of each hidden part. The result is never
 * longer than the response. */
void echo_mask_write(const struct echo_mask *mask, struct encoder *out);

#endif
