/* document.h - finds out which messages write the same *document*, which is a filled URL.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_MODEL_DOCUMENT_H
#define POSTOFFICE_STORAGE_MODEL_DOCUMENT_H

#include "filter.h"
#include "model.h"

/* Returns whether the publisher's URL depends on the message. */
bool document_has_url(const struct publisher_options *options);
/* Returns the ordering of a publisher for which nobody has chosen one. */
enum ordering document_default_ordering(const struct publisher_options *options);
/* Returns whether the publisher keeps the order of a URL's messages. With ORDERING_KEY that applies
 * to two messages only if one of them has no key. */
bool document_is_ordered(const struct publisher_options *options);

/* Returns the hash of the message's URL; 0: it has none, and cannot be sent. `deletions` is the
 * compiled delete_when, or NULL. */
uint64_t document_hash(const struct publisher_options *options, const struct filter *deletions,
                       const struct message *message);

#endif
