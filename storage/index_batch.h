/* index_batch.h - what one step of the index takes in.
 * Thread: the index's. */
#ifndef POSTOFFICE_STORAGE_INDEX_BATCH_H
#define POSTOFFICE_STORAGE_INDEX_BATCH_H

#include "index_internal.h"
#include "storage/view.h"

enum {
    /* Of one step: some milliseconds of work, and a few MiB of memory. */
    STEP_MESSAGES = 8192,
    STEP_BYTES = 4 * 1024 * 1024,
    STEP_ENTRIES = 64 * 1024,
};

struct index_batch {
    struct view *view;
    struct known_topics *topics; /* The index's. */
    struct encoder field_lists;  /* Rows to put: topic u32, list. */
    struct term_entry *entries;
    uint32_t count;
    uint32_t messages; /* That were read. */
    size_t bytes;
    struct index_state state;
    bool useless; /* What is there must be thrown away. */
};

/* Before the view is begun, which must see all that the feed tells of. */
void index_take_feed(struct index *index, struct store *store);
/* Something went wrong: the next step reads the store. */
void index_forget_feed(struct index *index);

/* The terms of what follows state.upto. *ret_more: the batch was full before
 * the end. */
int index_gather(struct index *index, struct index_batch *batch, bool *ret_more,
                 struct error *error);

#endif
