/* hint_journal.h - a stored copy of the hints that wait in memory (idempotency_index.h), so that a
 * start need not read the rows of their keys.
 *
 *     idem_hash  "journal"                 seed u64 | clock set u64 | mark u64 | rows u64 | added u64
 *                "w", ms u64, number u64   hints up to that time: {until ms u64, hash u32} [n]
 *
 * Every key that expires before the *mark* has its hint in the journal or in its bucket. That stays
 * true while a version without a journal adds keys, because they expire later. So the journal is
 * trusted unless the seed has changed, the log's clock was set back, or a row is damaged or missing.
 * Thread: the store's writer. */
#ifndef POSTOFFICE_STORAGE_HINT_JOURNAL_H
#define POSTOFFICE_STORAGE_HINT_JOURNAL_H

#include "storage/db/record.h"

struct hint {
    uint32_t hash;
    /* When the key expires; 0: its row is in `idem`, and the hint never goes to a bucket. */
    uint64_t until_ms;
};

struct hint_journal {
    uint64_t seed;         /* The seed of the hashes. */
    uint64_t clock_set_ms; /* When the log's clock was last set back; 0: never. */
    uint64_t mark_ms;      /* 0: the stored rows are not trusted. */
    uint64_t rows;
    uint64_t rows_added; /* The number of the next row. */
};

typedef void hint_taker(void *context, struct hint hint);

/* Calls `take` for each hint that expires before the mark. If the mark is 0 afterwards, there is no
 * journal that can be trusted, and the hints so far are only some. */
void hint_journal_load(struct hint_journal *journal, struct transaction *transaction, uint64_t seed,
                       hint_taker *take, void *context);

/* Appends a hint to those that `out` gathers for hint_journal_append(). */
void hint_journal_encode(struct encoder *out, struct hint hint);
/* Stores the hints and moves the mark. They must be all that the journal lacks, which with a mark of
 * 0 is all that wait. None of their keys expires after the new mark. */
int hint_journal_append(struct hint_journal *journal, struct transaction *transaction,
                        struct slice hints, uint64_t mark_ms, struct error *error);
/* Deletes the rows whose hints all expire before this time. */
int hint_journal_trim(struct hint_journal *journal, struct transaction *transaction,
                      uint64_t before_ms, struct error *error);
/* Stores *journal. Call it in each transaction that has changed it. Overwrites `scratch`. */
int hint_journal_save(const struct hint_journal *journal, struct transaction *transaction,
                      struct encoder *scratch, struct error *error);

#endif
