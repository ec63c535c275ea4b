/* provenance.h - where a message comes from that has arrived over a link (link_request.h).
 * struct message has it encoded, in `provenance`.
 *
 * A message's *origin id* is its public id where it was published (id_space.h). The exception is one
 * from FEATURE_LEVEL_ORIGINS, before public ids were hashed: it leaves with a hash of its time and
 * bytes mixed into the id space. That makes the upper half even, so its public id can be found again.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_PROVENANCE_H
#define POSTOFFICE_STORAGE_MODEL_PROVENANCE_H

#include "base/json_write.h"
#include "model.h"

struct provenance {
    bool maybe_duplicate; /* Some cluster on its way may have stored it twice. */
    /* Its origin id, and its time of arrival at the cluster where it was published. */
    uint64_t id_space;
    uint64_t id;
    uint64_t received_ms;
    /* The names of the tokens that have brought it, the last one first, with "/" between them. */
    struct slice origin;
    /* The topics that it has left, eight bytes each: their provenance_place(), xor the lower half
     * of its id there. Before FEATURE_LEVEL_ORIGINS that half is 0. */
    struct slice via;
};

void provenance_encode(struct encoder *out, const struct provenance *provenance);
int provenance_decode(struct slice content, struct provenance *ret_provenance);

/* Returns false if the message has not come over a link. Borrows. */
bool message_provenance(const struct message *message, struct provenance *ret_provenance);
/* Returns whether it has, and may be stored twice. */
bool message_may_be_duplicate(const struct message *message);

/* Returns the upper half of the origin id of such a message from this id space. */
uint64_t provenance_origin_space(uint64_t id_space, const struct message *message);
/* Returns the upper half of the public id that the message had where it was published. */
uint64_t provenance_public_space(const struct provenance *provenance,
                                 const struct message *message);
/* Returns when the message was published, here or at its origin. */
uint64_t message_published_ms(const struct message *message);

/* Returns whether this is the message's origin id, or its public id where it was published. */
bool provenance_has_id(const struct provenance *provenance, const struct message *message,
                       uint64_t id_space, uint64_t id);
/* Returns whether `site` is one of the names in `origin`, or several of them in a row. */
bool provenance_has_site(const struct provenance *provenance, struct slice site);

/* Returns a number that stands for one topic of one cluster, and of its copies. */
uint64_t provenance_place(uint64_t id_space, struct slice topic);
bool provenance_has_left(const struct provenance *provenance, uint64_t place);
/* Returns whether the message has left both this place and its last one twice. This place alone
 * could be a row of copies. */
bool provenance_goes_round(const struct provenance *provenance, uint64_t place);
/* Removes the entries of *via up to the next one of this place, and gives the lower half of the id
 * that the message had there. Returns false if there is none. */
bool provenance_next_visit(struct slice *via, uint64_t place, uint32_t *ret_id);

/* Writes the member `link` of a message in JSON, if it has come over one. */
void provenance_write(struct json_writer *json, const struct message *message);

#endif
