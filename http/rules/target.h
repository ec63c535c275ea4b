/* target.h - parses the target of an HTTP publisher. The result is an absolute http or https URL
 * (RFC 3986) of at most BOUND_TARGET bytes of visible ASCII, without credentials. Which addresses
 * may be reached is decided elsewhere.
 *
 * The original Postoffice accepted URLs as people paste them, so those are normalized:
 *
 *     " 127.0.0.1:80/grüße {id} "    "http://127.0.0.1:80/gr%C3%BC%C3%9Fe%20%7Bid%7D"
 *     "http://user:p%40ss@host/"     "http://host/" and "user:p@ss"
 *
 * Thread: any. */
#ifndef POSTOFFICE_HTTP_TARGET_H
#define POSTOFFICE_HTTP_TARGET_H

#include "base/memory.h"
#include "base/slice.h"
#include "storage/model/target_place.h"

struct target {
    struct slice url;
    struct slice credentials; /* USER:PASSWORD, or empty. */
    bool lacked_scheme;       /* The text had no scheme, so `url` begins with http://. */
};

/* Returns NULL, or the reason that follows "is invalid: ". The reason never quotes the text, which
 * may hold a password. */
const char *target_read(struct slice text, struct arena *arena, struct target *ret);
/* Does the same for the target of a publisher, which may also be pull://NAME/PATH. */
const char *target_read_or_pull(struct slice text, struct arena *arena, struct target *ret);

/* Returns whether the URL has the mask of target_masked() for its password. */
bool target_password_is_masked(struct slice url);

#endif
