/* wording.h - puts the node's sentences into the manual's words.
 *
 * Scripts may match the texts of the API, so those never change. Terminals and the web admin replace
 * the phrases that ui/src/words/wording.json lists. Thread: main. */
#ifndef POSTOFFICE_CLI_WORDING_H
#define POSTOFFICE_CLI_WORDING_H

#include "base/codec.h"

#include <jansson.h>

/* Appends the text, reworded on a terminal, and not escaped. The text must not hold anything that a
 * user or a target wrote. */
void wording_add(struct encoder *out, struct slice text);
/* Rewords a string member in place, if there is one. */
void wording_replace(json_t *object, const char *member);

#endif
