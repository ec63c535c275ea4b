/* apply_guard.h - refuses a retry whose message was overtaken after the leader had checked it
 * (struct retry_guard).
 * Errors: ERR_CORRUPT, ERR_IO. Thread: the store's. */
#ifndef POSTOFFICE_STORAGE_APPLY_GUARD_H
#define POSTOFFICE_STORAGE_APPLY_GUARD_H

#include "storage/apply/apply.h"
#include "storage/tables/position.h"

/* Sets *ret_code to ERR_OUTDATED unless all guards hold for the message at this place. */
int retry_guards_check(struct store *store, struct slice guards, const struct message_place *place,
                       int *ret_code, struct error *error);

#endif
