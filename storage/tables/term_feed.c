#include "storage/tables/term_feed.h"

#include "base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

void term_batch_close(struct term_batch *batch)
{
    free(batch->spans);
    free(batch->entries);
    *batch = (struct term_batch){0};
}

static size_t batch_bytes(const struct term_batch *batch)
{
    return batch->span_count * sizeof *batch->spans + batch->entry_count * sizeof *batch->entries;
}

static void *append(void *items, size_t *capacity, size_t *count, const void *more,
                    size_t more_count, size_t size)
{
    if (*count + more_count > *capacity) {
        *capacity = 2 * (*count + more_count);
        items = memory_resize(items, *capacity * size);
    }
    if (more_count > 0)
        memcpy((char *)items + *count * size, more, more_count * size);
    *count += more_count;
    return items;
}

void term_feed_open(struct term_feed *feed)
{
    *feed = (struct term_feed){.wanted = false};
    recent_terms_open(&feed->recent);
    pthread_mutex_init(&feed->mutex, NULL);
}

void term_feed_close(struct term_feed *feed)
{
    term_batch_close(&feed->pending);
    term_batch_close(&feed->sealed);
    term_batch_close(&feed->ready);
    recent_terms_close(&feed->recent);
    pthread_mutex_destroy(&feed->mutex);
}

static void extend_spans(struct term_batch *batch, const struct message *message)
{
    struct term_span *last = batch->span_count > 0 ? &batch->spans[batch->span_count - 1] : NULL;
    if (last != NULL && last->topic_id == message->topic_id &&
        last->first_id + last->count == message->id) {
        last->count++;
        return;
    }
    batch->spans =
        memory_grow(batch->spans, &batch->span_capacity, batch->span_count, sizeof *batch->spans);
    batch->spans[batch->span_count++] =
        (struct term_span){.first_id = message->id, .count = 1, .topic_id = message->topic_id};
}

void term_feed_add(struct term_feed *feed, const struct message *message, size_t size)
{
    static const struct term_fields no_fields;
    struct term_entry entries[TERM_ENTRIES_MAX];
    struct term_batch *batch = &feed->pending;
    uint32_t count = term_entries(message, &no_fields, NULL, entries);
    recent_terms_add(&feed->recent, message->id, entries, count);
    atomic_fetch_add(&feed->work, count + MAX(size / 1024, 1));
    feed->cut |= batch_bytes(batch) > BOUND_TERM_FEED_BYTES;
    if (!feed->gathers || feed->cut)
        return;
    extend_spans(batch, message);
    for (uint32_t i = 0; i < count; i++) {
        batch->entries = memory_grow(batch->entries, &batch->entry_capacity, batch->entry_count,
                                     sizeof *entries);
        batch->entries[batch->entry_count++] = entries[i];
    }
}

static void hand_over(struct term_batch *ready, const struct term_batch *more)
{
    ready->spans = append(ready->spans, &ready->span_capacity, &ready->span_count, more->spans,
                          more->span_count, sizeof *ready->spans);
    ready->entries = append(ready->entries, &ready->entry_capacity, &ready->entry_count,
                            more->entries, more->entry_count, sizeof *ready->entries);
}

void term_feed_seal(struct term_feed *feed)
{
    struct term_batch emptied = feed->sealed;
    feed->sealed = feed->pending;
    feed->sealed_gathers = feed->gathers;
    feed->sealed_cut = feed->cut;
    feed->pending = emptied;
    feed->gathers = atomic_load(&feed->wanted);
    feed->cut = false;
}

void term_feed_commit(struct term_feed *feed)
{
    struct term_batch *sealed = &feed->sealed;
    if (feed->sealed_gathers == atomic_load(&feed->wanted) && sealed->span_count == 0)
        return;
    pthread_mutex_lock(&feed->mutex);
    if (feed->sealed_gathers && !feed->sealed_cut &&
        batch_bytes(&feed->ready) + batch_bytes(sealed) <= BOUND_TERM_FEED_BYTES)
        hand_over(&feed->ready, sealed);
    else
        feed->complete = false;
    pthread_mutex_unlock(&feed->mutex);
    sealed->span_count = 0;
    sealed->entry_count = 0;
}

bool term_feed_take(struct term_feed *feed, struct term_batch *ret_batch)
{
    atomic_store(&feed->wanted, true);
    pthread_mutex_lock(&feed->mutex);
    bool complete = feed->complete;
    *ret_batch = feed->ready;
    feed->ready = (struct term_batch){0};
    feed->complete = true;
    pthread_mutex_unlock(&feed->mutex);
    return complete;
}
