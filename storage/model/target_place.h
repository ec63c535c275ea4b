/* target_place.h - normalises and masks the URL of a target.
 *
 * Different URLs can lead to the same place. They may differ in the case of scheme and host, the
 * default port, the root's slash, needless escapes, and a fragment, which is never sent.
 * Thread: any. */
#ifndef POSTOFFICE_MODEL_TARGET_PLACE_H
#define POSTOFFICE_MODEL_TARGET_PLACE_H

#include "base/memory.h"
#include "base/slice.h"

/* Returns the URL's normal form, its *place*. Two URLs have the same one exactly if they lead to
 * the same place. The URL must come from target_read() (http/rules/target.h). */
struct slice target_place(struct slice url, struct arena *arena);

/* Returns the URL's password, or its user name if it has no password. Without either, the slice's
 * data is NULL. */
struct slice target_password(struct slice url);
/* Returns the URL as it may be shown: with "***" for its password. */
struct slice target_masked(struct slice url, struct arena *arena);

/* Removes the first byte from the text, which must not be empty, and returns it. *ret_escaped says
 * whether it was written as %XX. */
uint8_t target_next_byte(struct slice *text, bool *ret_escaped);

#endif
