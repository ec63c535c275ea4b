/* downgrade.h - keeps a store of an older feature level usable by the older program.
 *
 * Opening a store creates all databases, but the repair of 1.0.0 refuses a store with one that it does
 * not know. Thread: the only one that still uses the store. */
#ifndef POSTOFFICE_STORAGE_DOWNGRADE_H
#define POSTOFFICE_STORAGE_DOWNGRADE_H

#include "storage/apply/store.h"

/* Like store_close(), but first drops the databases for compressed blocks if the store's feature
 * level does not use them. */
void downgrade_close_store(struct store *store);

#endif
