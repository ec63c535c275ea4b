/* json_find.h - one member of a JSON object, by its name.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_JSON_FIND_H
#define POSTOFFICE_BASE_JSON_FIND_H

#include "base/memory.h"

/* Returns the member as JSON; empty: there is none. */
struct slice json_find(struct slice json, const char *name);
/* Returns the member's text, with a NUL behind it; empty: there is none, or it is no text. */
struct slice json_find_text(struct slice json, const char *name, struct arena *arena);

#endif
