/* search_field.h - finds a text in a payload, for searches, replays and discards. Thread: any. */
#ifndef POSTOFFICE_STORAGE_SEARCH_FIELD_H
#define POSTOFFICE_STORAGE_SEARCH_FIELD_H

#include "base/codec.h"
#include "storage/model/model.h"

/* Returns whether the payload contains the text, as published or with its escapes decoded: many
 * clients escape all that is not ASCII. White space around JSON's punctuation does not count.
 * Overwrites `readable`. */
bool payload_has_piece(struct slice payload, struct slice text, struct encoder *readable);

/* Returns whether the message matches a replay's selectors for its id, arrival, key and text.
 * Overwrites `readable`. Apply uses it, so a change of what matches needs a feature level. */
bool replay_asks_for(const struct replay *replay, const struct message *message,
                     struct encoder *readable);

#endif
