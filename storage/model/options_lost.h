/* options_lost.h - turns sealed options (seal.h) whose key is lost into plain ones without secrets.
 *
 * What is left is valid, and no mask in it can be taken for a credential. Only a secret target stays
 * its mask, because a publisher must have a target. Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_OPTIONS_LOST_H
#define POSTOFFICE_STORAGE_MODEL_OPTIONS_LOST_H

#include "options.h"

/* Closes an inbox that had a secret. An origin that had a password loses its user too, and is no
 * longer polled; its new text is in the arena. */
void topic_options_lose_secrets(struct topic_options *options, struct arena *arena);
/* Also removes what is useless without its secret, such as a client certificate. Returns the set
 * of options that had a secret. */
uint64_t publisher_options_lose_secrets(struct publisher_options *options);

/* Returns whether the target is what a lost secret has left. */
bool publisher_target_is_lost(const struct publisher_options *options);

#endif
