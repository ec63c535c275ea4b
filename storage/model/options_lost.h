/* options_lost.h - turns sealed options (seal.h) whose key is lost into plain ones without secrets.
 *
 * The resulting options are valid, and keep no mask that could be mistaken for a credential. Only a
 * secret target remains masked, because a publisher must have a target. Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_OPTIONS_LOST_H
#define POSTOFFICE_STORAGE_MODEL_OPTIONS_LOST_H

#include "options.h"

/* Removes a topic's secrets. An inbox that had a secret is closed. An origin host that had a
 * password loses its user name too, and is no longer polled; its new text is in the arena. */
void topic_options_lose_secrets(struct topic_options *options, struct arena *arena);
/* Removes a publisher's secrets, and what is useless without them, such as a client certificate.
 * Returns the set of options that had a secret. */
uint64_t publisher_options_lose_secrets(struct publisher_options *options);

/* Returns whether the target is only the mask of a secret URL that was lost. */
bool publisher_target_is_lost(const struct publisher_options *options);

#endif
