/* wording.h - replaces the source's terms in the node's sentences with those of the manual.
 *
 * The terminal and the web admin replace the phrases that ui/src/words/wording.json lists. JSON
 * and piped output stay unchanged. Do not add to that list: write a new sentence in the manual's
 * terms from the start. Thread: main. */
#ifndef POSTOFFICE_CLI_WORDING_H
#define POSTOFFICE_CLI_WORDING_H

#include "base/codec.h"

#include <jansson.h>

/* Appends the text, reworded on a terminal, and not escaped. The text must not hold anything that a
 * user or a target wrote. */
void wording_add(struct encoder *out, struct slice text);
/* Rewords a text only if the whole text is a listed phrase. So it is safe for text that a
 * user wrote. */
const char *wording_of(const char *text);
/* These append the `cause` of a host's trouble, in a few words or as a sentence. The text
 * is not escaped. */
void wording_add_cause(struct encoder *out, const char *cause);
void wording_add_cause_sentence(struct encoder *out, const char *cause, const char *host);
/* Rewords a string member in place, if there is one. */
void wording_replace(json_t *object, const char *member);

#endif
