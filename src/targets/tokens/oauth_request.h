/* oauth_request.h - the request for a token by client credentials (RFC 6749, section 4.4): its
 * header and its form; without I/O.
 * Thread: any. */
#ifndef POSTOFFICE_TARGETS_OAUTH_REQUEST_H
#define POSTOFFICE_TARGETS_OAUTH_REQUEST_H

#include "base/codec.h"
#include "storage/model/model.h"

/* The texts of a request. The caller owns both encoders, which start zeroed and may be reused. */
struct oauth_request {
    bool plain; /* Send id and secret in Basic without form encoding. The caller sets it. */
    struct encoder authorization; /* The header line with its NUL; empty: none. */
    struct encoder form;
};

void oauth_request_make(struct oauth_request *request, const struct publisher_options *options);
/* Returns whether `plain` makes a difference. */
bool oauth_request_has_two_forms(const struct publisher_options *options);
/* Returns whether the text repeats the secret in one of the forms in which it was sent. */
bool oauth_request_is_repeated(const struct oauth_request *request,
                               const struct publisher_options *options, const char *text);

/* Wipes the secret, and frees the texts. */
void oauth_request_close(struct oauth_request *request);

#endif
