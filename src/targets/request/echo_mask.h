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

/* Borrows the response, of which BOUND_RESPONSE_KEPT bytes count. */
void echo_mask_begin(struct echo_mask *mask, struct slice response);
/* Hides the secret, and its longer words, because a target may quote only the key in "token=KEY" or
 * escape a slash. A secret of up to three bytes cannot be told from other text. */
void echo_mask_add(struct echo_mask *mask, struct slice secret);
/* The same for the value in a request's line "name: value". */
void echo_mask_add_header(struct echo_mask *mask, const char *line);
/* Appends the response with SECRET_MASK for all that is hidden. It gets no longer. */
void echo_mask_write(const struct echo_mask *mask, struct encoder *out);

#endif
