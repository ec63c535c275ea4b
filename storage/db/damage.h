/* damage.h - what a store knows of its own damage.
 *
 * record.c notes every record whose checksum fails and every broken page, whichever thread reads
 * it. The node asks for that note (store_damage()), so no reader has to report anything.
 *
 * A record that is missing or malformed although all checksums hold is not noted. The other members
 * have the same state then, so a copy of their state would not help.
 * Thread: any. */
#ifndef POSTOFFICE_STORAGE_DAMAGE_H
#define POSTOFFICE_STORAGE_DAMAGE_H

#include "base/error.h"
#include "storage/db/schema.h"

#include <stdatomic.h>

/* The damage that was found in one store. A zeroed struct means none. */
struct damage {
    atomic_bool claimed; /* A thread has begun to write the error in `first`. */
    atomic_bool found;   /* The error in `first` is completely written. */
    struct error first;
    /* The store should be repaired soon. The flag is set if a repair can mend the damage, as with a
     * damaged index. Damage to the messages themselves does not set it. */
    atomic_bool urgent;
    /* LMDB's own structure of pages is damaged, so sound records may be out of reach. */
    atomic_bool in_pages;
    atomic_bool last_copy; /* No other member has a copy of this store's state. */
};

/* Returns whether the database holds messages. Damage to such a database affects only the messages
 * in the damaged run. */
static inline bool damage_is_in_message(enum database database)
{
    return database == DATABASE_MESSAGE || database == DATABASE_CHUNK;
}

/* Returns whether a repair can make up for any lost record of this database (repair.h). It cannot
 * for `meta` and `global`. */
static inline bool damage_is_repairable(enum database database)
{
    return database != DATABASE_META && database != DATABASE_GLOBAL;
}

/* Returns whether the other records tell all that this database holds. */
bool damage_is_derived(enum database database);

/* Notes damage. Only the first error is kept. */
void damage_note(struct damage *damage, const struct error *error);
/* Returns whether damage was noted, and the first error in *ret_first, which may be NULL. */
bool damage_found(const struct damage *damage, struct error *ret_first);
/* Returns whether an unreadable record is lost for good, for example because no other member has a
 * copy. If so, readers skip the record. If not, they return an error, because another member or a
 * repair can still provide the record. */
bool damage_is_final(const struct damage *damage);

#endif
