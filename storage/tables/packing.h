/* packing.h - keeps track of blocks, the runs whose payloads are compressed (run.h).
 *
 *     pack   "state"    how far packing has come, and the sizes of all blocks: struct packing_row
 *     thin   first id   - (the block waits to be packed again)
 *
 * A removed message stays in its block's compressed bytes. A block is *thin* once a quarter of its
 * bytes is removed, or an erasure has left it uncompressed. A repair derives both tables from the
 * blocks, so damage to the tables never makes a write fail. Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_PACKING_H
#define POSTOFFICE_STORAGE_PACKING_H

#include "storage/db/record.h"
#include "storage/db/run.h"

/* What the tables `pack` and `thin` record about one block. `pack` adds up the two sizes over all
 * blocks. `thin` lists the block if the flag is set. The struct is all zeros for a run that is
 * missing or is not a block. */
struct block_account {
    uint64_t message_bytes;
    uint64_t block_bytes;
    bool thin;
};

/* Returns a run's sizes, and whether it should be compressed again. `left` is the size in bytes of
 * the run's messages that are not removed. */
struct block_account block_account_of(const struct message_run *run, uint64_t left);

/* Reads how far compression has come, and the total sizes of all blocks. The result is all zeros if
 * nothing was ever compressed. */
int packing_get(struct transaction *transaction, struct packing_row *ret_row, struct error *error);
int packing_put(struct transaction *transaction, const struct packing_row *row,
                struct error *error);
/* Notes that all messages below `next_id` have been examined for packing. It never lowers the
 * stored id. */
int packing_advance(struct transaction *transaction, uint64_t next_id, struct error *error);
/* Updates `pack` and `thin` after the run with this first id has changed from `before` to
 * `after`. */
int packing_account(struct transaction *transaction, uint64_t first_id, struct block_account before,
                    struct block_account after, struct error *error);

/* Finds the next block that waits to be compressed again, beginning at the message id `id`. Errors:
 * ERR_END. */
int packing_next_thin(struct transaction *transaction, uint64_t id, uint64_t *ret_first_id,
                      struct error *error);

#endif
