/* provenance.h - where a message has come from, if it has arrived over a link (link_request.h). It
 * is stored, encoded, in the member `provenance` of struct message.
 *
 * A message's *origin id* is its public id in the cluster where it was published (id_space.h). The
 * exception is a message that was published at FEATURE_LEVEL_ORIGINS or later, but before public
 * ids were hashed. Its origin id has a hash of its time and bytes mixed into the id space. The
 * upper half of such an id is even, which tells that the hash must be removed to get the public id.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_PROVENANCE_H
#define POSTOFFICE_STORAGE_MODEL_PROVENANCE_H

#include "base/json_write.h"
#include "model.h"

struct provenance {
    bool maybe_duplicate; /* A cluster on the message's way may have stored it twice. */
    /* The two halves of the message's origin id, and when it arrived at the cluster where it was
     * published. */
    uint64_t id_space;
    uint64_t id;
    uint64_t received_ms;
    /* The names of the tokens that have brought the message, newest first and separated by "/". */
    struct slice origin;
    /* The topics that the message has left, in eight bytes each: the topic's provenance_place(),
     * xor the lower half of the message's id there. Before FEATURE_LEVEL_ORIGINS that half is 0. */
    struct slice via;
};

void provenance_encode(struct encoder *out, const struct provenance *provenance);
int provenance_decode(struct slice content, struct provenance *ret_provenance);

/* Decodes a message's provenance, which borrows from it. Returns false if the message has not come
 * over a link. */
bool message_provenance(const struct message *message, struct provenance *ret_provenance);
/* Returns whether the message has come over a link, and may be stored twice. */
bool message_may_be_duplicate(const struct message *message);

/* Returns the upper half of the origin id for the exception above: `id_space` with the message's
 * hash mixed in. */
uint64_t provenance_origin_space(uint64_t id_space, const struct message *message);
/* Returns the upper half of the public id that the message had where it was published. */
uint64_t provenance_public_space(const struct provenance *provenance,
                                 const struct message *message);
/* Returns when the message was published, here or at its origin. */
uint64_t message_published_ms(const struct message *message);

/* Returns whether `id_space` and `id` name this linked message. They may be its origin id, or
 * the public id that it has in the cluster where it was published. */
bool provenance_has_id(const struct provenance *provenance, const struct message *message,
                       uint64_t id_space, uint64_t id);
/* Returns whether `site` is one of the names in `origin`, or several of them in a row. */
bool provenance_has_site(const struct provenance *provenance, struct slice site);

/* Returns a topic's *place*: a number that stands for this topic in one cluster and in all copies
 * of that cluster. */
uint64_t provenance_place(uint64_t id_space, struct slice topic);
bool provenance_has_left(const struct provenance *provenance, uint64_t place);
/* Returns whether the message is going round in a loop: it has left this place twice, and also its
 * last place. Leaving only this place twice proves nothing, because copies of a cluster share a
 * place and may be linked in a chain. */
bool provenance_goes_round(const struct provenance *provenance, uint64_t place);
/* Finds the next entry of this place in *via, and removes the entries up to it. *ret_id gets the
 * lower half of the id that the message had there. Returns false if there is no such entry. */
bool provenance_next_visit(struct slice *via, uint64_t place, uint32_t *ret_id);

/* Writes the JSON member `link` of a message, if the message has come over a link. */
void provenance_write(struct json_writer *json, const struct message *message);

#endif
