/* Terms come from the store's feed where possible. The message itself is read where the feed has a
 * gap, and in topics with indexed fields. */
#include "storage/search/index_batch.h"

#include "storage/apply/machine.h"
#include "storage/model/command.h"

#include <stdlib.h>

static int topic_order(const void *key, const void *element)
{
    uint32_t id = *(const uint32_t *)key;
    uint32_t other = ((const struct indexed_topic *)element)->id;
    return id < other ? -1 : id > other;
}

/* ---- Reading messages ---- */

static bool batch_full(const struct index_batch *batch)
{
    return batch->messages >= STEP_MESSAGES || batch->bytes >= STEP_BYTES ||
           batch->count + TERM_ENTRIES_MAX > STEP_ENTRIES;
}

/* Returns NULL if the topic was deleted; its messages are not indexed. */
static const struct indexed_topic *find_topic(const struct index_batch *batch, uint32_t topic_id)
{
    return batch->topics->count == 0 ? NULL
                                     : bsearch(&topic_id, batch->topics->all, batch->topics->count,
                                               sizeof *batch->topics->all, topic_order);
}

static void take_message(struct index_batch *batch, const struct message *message)
{
    struct arena scratch = {0};
    const struct indexed_topic *topic = find_topic(batch, message->topic_id);
    if (topic != NULL)
        batch->count +=
            term_entries(message, topic->fields, &scratch, batch->entries + batch->count);
    arena_close(&scratch);
    batch->messages++;
    batch->bytes += message->payload.length;
    batch->state.upto = message->id;
}

/* Adds the messages of the reader's current run. */
static int take_run(struct index_batch *batch, struct body_reader *reader, struct error *error)
{
    uint64_t end = reader->first_id + reader->run.count;
    uint64_t id = reader->first_id > batch->state.upto ? reader->first_id : batch->state.upto + 1;
    int rc = 0;
    for (; rc == 0 && id < end && !batch_full(batch); id++) {
        struct message message;
        rc = body_get(reader, id, &message, NULL, error);
        if (rc == 0)
            take_message(batch, &message);
        else if (rc == ERR_NOT_FOUND || rc == ERR_CORRUPT) /* No search can show it either. */
            rc = 0;
    }
    /* A run of which nothing can be read is passed. */
    if (rc == 0 && !batch_full(batch) && batch->state.upto < reader->first_id)
        batch->state.upto = reader->first_id;
    return rc;
}

/* Reads the run that holds the next message, or else the following run. Errors: ERR_END. */
static int read_run(struct index_batch *batch, struct body_reader *reader, struct error *error)
{
    uint64_t upto = batch->state.upto;
    int rc = body_run_at(reader, upto + 1, error);
    if (rc == 0)
        rc = take_run(batch, reader, error);
    if (rc != 0 && rc != ERR_END)
        return rc;
    if (batch->state.upto != upto)
        return 0;
    rc = body_run_from(reader, upto + 1, error);
    return rc == 0 ? take_run(batch, reader, error) : rc;
}

/* ---- The feed ---- */

/* Returns the first span that is not completely indexed, or NULL. */
static const struct term_span *next_span(struct index *index, uint64_t upto)
{
    struct term_batch *fed = &index->fed;
    while (index->fed_span < fed->span_count) {
        const struct term_span *span = &fed->spans[index->fed_span];
        if (span->first_id + span->count > upto + 1)
            return span;
        index->fed_span++;
    }
    return NULL;
}

static void take_terms(struct index *index, struct index_batch *batch, bool of_use)
{
    const struct term_entry *entries = index->fed.entries;
    uint64_t id = entries[index->fed_entry].id;
    while (index->fed_entry < index->fed.entry_count && entries[index->fed_entry].id == id) {
        if (of_use && id > batch->state.upto)
            batch->entries[batch->count++] = entries[index->fed_entry];
        index->fed_entry++;
    }
}

/* Adds as much of the span as fits into the batch. */
static void take_span(struct index *index, struct index_batch *batch, const struct term_span *span)
{
    const struct term_batch *fed = &index->fed;
    uint64_t end = span->first_id + span->count;
    bool known = find_topic(batch, span->topic_id) != NULL;
    while (index->fed_entry < fed->entry_count && fed->entries[index->fed_entry].id < end) {
        if (batch_full(batch)) {
            end = fed->entries[index->fed_entry].id;
            break;
        }
        take_terms(index, batch, known);
    }
    batch->state.upto = end - 1;
}

static bool feed_is_complete(const struct index_batch *batch, const struct term_span *span)
{
    const struct indexed_topic *topic = find_topic(batch, span->topic_id);
    return span->first_id <= batch->state.upto + 1 && (topic == NULL || topic->fields->count == 0);
}

void index_forget_feed(struct index *index)
{
    term_batch_close(&index->fed);
    index->fed_span = 0;
    index->fed_entry = 0;
    index->caught_up = false;
}

bool index_take_feed(struct index *index, struct store *store)
{
    if (next_span(index, index_upto(index)) != NULL)
        return false;
    bool caught_up = index->caught_up;
    index_forget_feed(index);
    index->caught_up = term_feed_take(&store->term_feed, &index->fed) && caught_up;
    return true;
}

int index_gather(struct index *index, struct index_batch *batch, bool *ret_more,
                 struct error *error)
{
    struct body_reader reader = {0};
    int rc = body_reader_open(&batch->view->transaction, &reader, error);
    while (rc == 0 && !batch_full(batch)) {
        const struct term_span *span = next_span(index, batch->state.upto);
        if (span == NULL && index->caught_up)
            break;
        if (span != NULL && feed_is_complete(batch, span)) {
            take_span(index, batch, span);
            continue;
        }
        rc = read_run(batch, &reader, error);
        if (rc == ERR_END && span != NULL) { /* The span's messages were removed already. */
            batch->state.upto = span->first_id + span->count - 1;
            rc = 0;
        }
    }
    body_reader_close(&reader);
    index->caught_up |= rc == ERR_END;
    *ret_more = rc == 0 && batch_full(batch);
    return rc == ERR_END ? 0 : rc;
}
