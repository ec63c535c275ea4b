/* repair_internal.h - shared by the steps of store_repair(). No step changes a sound store. */
#ifndef POSTOFFICE_STORAGE_REPAIR_INTERNAL_H
#define POSTOFFICE_STORAGE_REPAIR_INTERNAL_H

#include "storage/apply/apply.h"
#include "storage/repair/repair.h"

struct repair {
    struct store *store;
    struct transaction *transaction;
    struct error *error;
    struct state_hash copied_hash;
    uint64_t page_faults;
    uint64_t corrected;
    uint64_t deleted[DATABASE_COUNT];
    struct encoder *losses;
    void *step; /* Private state of the repair step that is running. */
};

/* Reports a loss to the user, as the line "subject: sentence". `subject` is a printf format that
 * names what was lost. */
void repair_tell(struct repair *repair, const char *sentence, const char *subject, ...)
    __attribute__((format(printf, 3, 4)));
/* The callback that repair_each() calls for each record of a database. It gets a copy of the
 * record, so it may write to the store. */
typedef int repair_visit(struct repair *repair, struct slice key, struct slice content);
int repair_each(struct repair *repair, enum database database, repair_visit *visit);
bool repair_has(struct repair *repair, enum database database, struct key key);
/* Writes the record, unless the key exists. */
int repair_add(struct repair *repair, enum database database, struct key key, struct slice content);

/* The placeholder that replaces a publisher's lost progress record. Later steps of the repair
 * recognize it because its `next` is 0. */
extern const struct progress repair_lost_progress;

/* Repairs topics, publishers and tokens. Call it before machine_load(). */
int repair_owners(struct repair *repair);
/* Repairs the indexes of messages and the counters of topics. Call it after machine_load(). */
int repair_messages(struct repair *repair);
/* Repairs `pack` and `thin`, the tables about compressed runs (packing.h). Call it after
 * repair_messages(). */
int repair_blocks(struct repair *repair);
/* Reports which messages of the topics cannot be read. */
int repair_tell_messages(struct repair *repair);
/* Repairs the indexes of deliveries and the counters of publishers. */
int repair_deliveries(struct repair *repair);
/* Repairs the counters of replays. Call it last. */
int repair_replays(struct repair *repair);

/* Copies the undamaged records to a new store, on which the other steps then work. */
int repair_copy(struct repair *repair, const char *from, const char *to, uint64_t map_bytes);
/* Corrects flipped bits directly in the open store. It is used instead of repair_copy() when there
 * is no space for a copy. Errors: ERR_CORRUPT if there is other damage. */
int repair_correct(struct repair *repair, const char *directory);

#endif
