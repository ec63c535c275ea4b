/* id_space.h - the upper halves of public ids (base/public_id.h).
 *
 * A cluster has one random id space for all its messages. A cluster that is restored from a backup
 * continues with a new one, because the original may have given the same ids to other messages
 * since. Earlier messages keep their id space.
 *
 *     row: {first id u64, space u64} ..., ascending, the first from id 1 on
 *
 * The row exists from feature level 3 on, and only after a restore.
 *
 * Copies of one disk, or of one running machine, share their id space and give the same ids to
 * different messages. So from FEATURE_LEVEL_HASHED_IDS on, a public id is *hashed*: the message's
 * id, time and bytes are mixed into its id space. The id space and the result are both odd numbers,
 * so that centres of all versions pass the public id on as it is (provenance.h). The hash is not
 * stored.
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
    /* The id of the first message whose public id is hashed; 0: none is. It is stored in the global
     * row. */
    uint64_t hashed_from;
};

/* Returns a single id space for all messages, or no id space if `space` is 0. */
struct id_spaces id_spaces_one(uint64_t space);
/* Returns the id space of a message; 0: not known yet. */
uint64_t id_space_of(const struct id_spaces *spaces, uint64_t id);
/* Gives the id space `space` to the messages from `first_id` on. It forgets the id spaces that only
 * messages below `oldest_id` had. Returns false if there are BOUND_ID_SPACES already. */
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
/* These two return the upper half of a message's public id. id_space_hashed() mixes a hash of
 * `source` into `space`. id_space_public() looks up the message's id space, and mixes the hash in
 * only from `spaces->hashed_from` on. */
uint64_t id_space_hashed(uint64_t space, struct id_source source);
uint64_t id_space_public(const struct id_spaces *spaces, struct id_source source);

void id_spaces_encode(struct encoder *out, const struct id_spaces *spaces);
int id_spaces_decode(struct slice content, struct id_spaces *ret_spaces);

#endif
