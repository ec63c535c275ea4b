/* tombstone.h - what a topic remembers of removed messages, so that a link does not bring them back
 * (storage/query/link_echo.h). From FEATURE_LEVEL_TOMBSTONES on.
 *
 *     topic u32, cause u8              the number of tombstones, u64
 *     topic u32, cause u8, block u64   a hash u64 for each removed message among 128 ids
 *
 * A *tombstone* is the id of a removed message with a hash of it. The hash covers the message's
 * bytes, because a copy of this cluster gives the same ids to other messages.
 *
 * The *cause* says whether the message was erased or removed in the ordinary way. The
 * BOUND_TOMBSTONES highest ids are kept for each cause separately, so that a busy topic does not
 * forget what was erased. An erased message that came over a link has a second tombstone, under the
 * id from its origin (FEATURE_LEVEL_ERASED_ORIGIN).
 *
 * If a row is lost to damage, the only harm is that its messages can come back.
 * Errors: ERR_CORRUPT, ERR_IO, ERR_NO_SPACE. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_TOMBSTONE_H
#define POSTOFFICE_STORAGE_TOMBSTONE_H

#include "storage/db/record.h"

enum tombstone_cause { TOMBSTONE_REMOVED, TOMBSTONE_ERASED, TOMBSTONE_CAUSES };

struct tombstone {
    uint64_t id;
    uint64_t hash;
};
/* Returns a message's tombstone. `id` is the message's id in this cluster. A message may leave over
 * a link and come back; pass its former id then. The tombstone is the same as before the message
 * left. */
struct tombstone tombstone_of(uint64_t id, const struct message *message);

/* Adds tombstones. That is fastest if they are sorted by id. Overwrites `scratch`. */
int tombstones_add(struct transaction *transaction, struct encoder *scratch, uint32_t topic_id,
                   enum tombstone_cause cause, const struct tombstone *all, uint32_t count,
                   struct error *error);
/* Returns 0 if the topic has this tombstone, whether the message was erased or removed. Errors:
 * ERR_NOT_FOUND. */
int tombstone_find(struct transaction *transaction, uint32_t topic_id, struct tombstone tombstone,
                   struct error *error);

#endif
