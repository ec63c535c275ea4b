/* authorization.h - finds the token in the header Authorization: after Bearer (RFC 6750), or as the
 * password of Basic (RFC 7617) with any user name.
 * Thread: any. */
#ifndef POSTOFFICE_HTTP_AUTHORIZATION_H
#define POSTOFFICE_HTTP_AUTHORIZATION_H

#include "base/memory.h"
#include "base/slice.h"

/* Returns false, and leaves *ret_token alone, for another scheme or a value longer than
 * BOUND_TOKEN_HEADER. The token borrows from the value, or lives in the arena. */
bool authorization_token(struct slice value, struct arena *arena, struct slice *ret_token);

#endif
