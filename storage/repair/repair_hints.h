/* repair_hints.h - rebuilds the index of idempotency keys (storage/tables/idempotency_index.h).
 *
 * The next start would rebuild it too, but would hold the hints of all keys in memory.
 * Thread: one. */
#ifndef POSTOFFICE_STORAGE_REPAIR_HINTS_H
#define POSTOFFICE_STORAGE_REPAIR_HINTS_H

#include "storage/db/environment.h"

/* Fills an empty `idem_hash`, and syncs. It uses many commits, so that only about `waiting_max`
 * hints are in memory at a time. No write transaction may be open. */
int repair_hints(struct environment *environment, uint64_t seed, size_t waiting_max,
                 struct error *error);

#endif
