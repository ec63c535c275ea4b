/* target_mask.h - hides a URL that is itself a credential.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_MODEL_TARGET_MASK_H
#define POSTOFFICE_MODEL_TARGET_MASK_H

#include "base/memory.h"
#include "base/slice.h"

#include <stdbool.h>

/* Returns the URL with a mask in place of its path and query: "***-" and the beginning of the
 * SHA-256 of its place, which tells the targets of one host apart. A masked URL stays as it is. */
struct slice target_mask_path(struct slice url, struct arena *arena);
bool target_path_is_masked(struct slice url);
/* Returns whether a user has sent a mask. For a secret target it needs no fingerprint; for others
 * the stars alone are an ordinary path. */
bool target_stands_for_secret(struct slice url, bool is_secret);

#endif
