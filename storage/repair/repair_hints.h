/* repair_hints.h - makes the index of idempotency keys again (storage/tables/idempotency_index.h).
 *
 * A start would do that too, but with the hints of all keys in memory. Thread: one. */
#ifndef POSTOFFICE_STORAGE_REPAIR_HINTS_H
#define POSTOFFICE_STORAGE_REPAIR_HINTS_H

#include "storage/db/environment.h"

/* Fills an empty `idem_hash` in many commits, while about `waiting_max` hints wait, and syncs. No
 * write transaction may be open. */
int repair_hints(struct environment *environment, uint64_t seed, size_t waiting_max,
                 struct error *error);

#endif
