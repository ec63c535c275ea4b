/* offline_store.h - opens the store of a stopped node. Thread: main. */
#ifndef POSTOFFICE_OFFLINE_OFFLINE_STORE_H
#define POSTOFFICE_OFFLINE_OFFLINE_STORE_H

#include "src/datadir/data_dir.h"
#include "storage/repair/repair.h"

/* Returns the map size for this much data, with room for changes. It costs only address space, and
 * the node later chooses its own. */
uint64_t offline_map_bytes(uint64_t data_bytes);
/* Opens the store. Returns ERR_NOT_FOUND if there is no store, and otherwise the errors of
 * store_open(). */
int offline_store_open(const char *directory, struct store **ret_store, struct error *error);
/* Works like offline_store_open(), and leaves room in the map for `more_bytes` of log entries. */
int offline_store_open_for(const char *directory, uint64_t more_bytes, struct store **ret_store,
                           struct error *error);
/* Works like store_read_applied_index(). */
int offline_store_applied_index(const char *directory, uint64_t *ret_index, struct error *error);
/* Works like store_repair(), and appends what is lost to DIR/losses. */
int offline_store_repair(const struct data_dir *dir, struct repair_report *ret_report,
                         struct error *error);

#endif
