/* seal_ids.h - finds which keys a node needs to open a state (storage/model/seal.h).
 * A record that cannot be read adds nothing. Thread: that of the records. */
#ifndef POSTOFFICE_STORAGE_SEAL_IDS_H
#define POSTOFFICE_STORAGE_SEAL_IDS_H

#include "base/bounds.h"
#include "storage/db/schema.h"

struct store;

struct seal_ids {
    uint64_t all[BOUND_SEAL_FILE_KEYS];
    uint32_t count;
};

/* Adds the key that a record of any database needs. */
void seal_ids_add_record(struct seal_ids *ids, enum database database, struct slice key,
                         struct slice content);
/* Adds those of a store, with its changes that are not committed. */
void seal_ids_add_store(struct seal_ids *ids, struct store *store);

#endif
