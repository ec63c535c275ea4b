/* index_batch.h - the terms that one step adds to the index. Thread: the index's. */
#ifndef POSTOFFICE_STORAGE_INDEX_BATCH_H
#define POSTOFFICE_STORAGE_INDEX_BATCH_H

#include "index_internal.h"
#include "storage/query/view.h"

enum {
    /* The limits of one step: some milliseconds of work, and a few MiB of memory. */
    STEP_MESSAGES = 8192,
    STEP_BYTES = 4 * 1024 * 1024,
    STEP_ENTRIES = 64 * 1024,
};

struct index_batch {
    struct view *view;
    struct known_topics *topics; /* Borrowed from the index. */
    struct encoder field_lists;  /* Rows to put: topic u32, list. */
    struct term_entry *entries;
    uint32_t count;
    uint32_t messages; /* The messages read so far. */
    size_t bytes;
    struct index_state state;
    bool obsolete; /* The existing index must be discarded. */
};

/* Takes the store's feed. Call it before the view begins, which must see all messages of the
 * feed. Returns false if the rest of the last one comes first. */
bool index_take_feed(struct index *index, struct store *store);
/* Drops the feed after a failure, so that the next step reads the store. */
void index_forget_feed(struct index *index);

/* Collects the terms of the messages after state.upto. *ret_more says that the batch filled up
 * before the end. */
int index_gather(struct index *index, struct index_batch *batch, bool *ret_more,
                 struct error *error);

#endif
