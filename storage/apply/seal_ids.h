/* seal_ids.h - finds which keys a node needs to decrypt the secrets in a state
 * (storage/model/seal.h). Unreadable records are skipped. Thread: that of the records. */
#ifndef POSTOFFICE_STORAGE_SEAL_IDS_H
#define POSTOFFICE_STORAGE_SEAL_IDS_H

#include "base/bounds.h"
#include "storage/db/schema.h"

struct store;

struct seal_ids {
    uint64_t all[BOUND_SEAL_FILE_KEYS];
    uint32_t count;
};

/* Adds the id of the key that this record needs, if any. It may be of any database. */
void seal_ids_add_record(struct seal_ids *ids, enum database database, struct slice key,
                         struct slice content);
/* Adds the ids of all keys that a store needs, including for its uncommitted changes. */
void seal_ids_add_store(struct seal_ids *ids, struct store *store);

#endif
