/* id_space.h - id spaces, the upper halves of public message ids (base/public_id.h).
 *
 * An *id space* is a random number that all messages of a cluster share. A cluster that is restored
 * from a backup picks a new one for its new messages. Otherwise it could repeat ids that the
 * original cluster has given out since the backup. Earlier messages keep their id space.
 *
 *     row: {first id u64, space u64} ..., ascending, the first from id 1 on
 *
 * The row exists from feature level 3 on, and only after a restore.
 *
 * Copies of one disk, or of one running machine, share their id space. They would give the same ids
 * to different messages. So from FEATURE_LEVEL_HASHED_IDS on, a public id is *hashed*: a hash of
 * the message's id, time and bytes is mixed into its upper half. The hash is not stored.
 *
 * An id space is an odd number, both before and after hashing. A cluster of any version that
 * receives such an id over a link passes it on unchanged (provenance.h).
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_ID_SPACE_H
#define POSTOFFICE_STORAGE_MODEL_ID_SPACE_H

#include "base/bounds.h"
#include "base/codec.h"
#include "model.h"

struct id_range {
    uint64_t first_id;
    uint64_t space;
};
struct id_spaces {
    uint32_t count; /* The number of `ranges`; 0: the id space is not known yet. */
    struct id_range ranges[BOUND_ID_SPACES];
    /* The id of the first message whose public id includes a hash; 0: none does. This member is
     * stored in struct global_row, not with the `ranges`. */
    uint64_t hashed_from;
};

/* Returns a single id space for all messages, or no id space if `space` is 0. */
struct id_spaces id_spaces_one(uint64_t space);
/* Returns the id space of a message; 0: not known yet. */
uint64_t id_space_of(const struct id_spaces *spaces, uint64_t id);
/* Starts the new id space `space` at the message id `first_id`. `oldest_id` is the id of the oldest
 * stored message; id spaces that end before it are dropped. Returns false if there is no room for
 * another id space (BOUND_ID_SPACES). */
bool id_spaces_add(struct id_spaces *spaces, uint64_t first_id, uint64_t space, uint64_t oldest_id);

/* What a public id is made from. */
struct id_source {
    uint64_t id;
    uint64_t received_ms;
    uint64_t content; /* A hash of key, attributes and payload, which no link or command changes. */
};
struct id_source id_source_of(const struct message *message);
static inline bool id_is_hashed(const struct id_spaces *spaces, uint64_t id)
{
    return spaces->hashed_from != 0 && id >= spaces->hashed_from;
}
/* These two return the upper half of a message's public id. id_space_hashed() always mixes a hash
 * of `source` into `space`. id_space_public() finds the message's id space itself, and mixes in the
 * hash only if id_is_hashed() is true. */
uint64_t id_space_hashed(uint64_t space, struct id_source source);
uint64_t id_space_public(const struct id_spaces *spaces, struct id_source source);

void id_spaces_encode(struct encoder *out, const struct id_spaces *spaces);
int id_spaces_decode(struct slice content, struct id_spaces *ret_spaces);

#endif
