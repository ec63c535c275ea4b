#include "storage/apply/tally.h"

#include "storage/apply/machine.h"

#include <stdlib.h>

enum { WORD_BITS = 64 };

void tally_open(struct publisher_tally *tally)
{
    *tally = (struct publisher_tally){0};
    pthread_mutex_init(&tally->mutex, NULL);
}

void tally_close(struct publisher_tally *tally)
{
    for (int i = 0; i < TALLY_COMMITS; i++)
        free(tally->commits[i].busy);
    free(tally->now.busy);
    free(tally->topics);
    pthread_mutex_destroy(&tally->mutex);
}

/* ---- Counting ---- */

static void set_busy(struct tally_summary *summary, uint32_t id, bool busy)
{
    size_t word = id / WORD_BITS;
    uint64_t bit = UINT64_C(1) << id % WORD_BITS;
    if (word >= summary->words && !busy)
        return;
    if (word >= summary->words) {
        summary->busy = memory_resize(summary->busy, (word + 1) * sizeof bit);
        while (summary->words <= word)
            summary->busy[summary->words++] = 0;
    }
    summary->busy[word] = busy ? summary->busy[word] | bit : summary->busy[word] & ~bit;
}

/* Replaces the publisher's part of the totals. */
static void count(struct publisher_tally *tally, struct publisher_state *publisher,
                  struct publisher_totals part)
{
    struct publisher_totals *totals = &tally->now.totals;
    totals->publishers += part.publishers - publisher->counted.publishers;
    totals->backlog += part.backlog - publisher->counted.backlog;
    totals->unexamined += part.unexamined - publisher->counted.unexamined;
    totals->dead += part.dead - publisher->counted.dead;
    totals->ambiguous += part.ambiguous - publisher->counted.ambiguous;
    publisher->counted = part;
    bool is_open = part.publishers > 0 && publisher->progress.circuit.state == CIRCUIT_OPEN;
    set_busy(&tally->now, publisher->id, is_open || part.backlog + part.dead + part.ambiguous > 0);
}

void tally_publisher(struct store *store, struct publisher_state *publisher)
{
    const struct topic_state *topic = machine_topic(store, publisher->topic_id);
    const struct progress *progress = &publisher->progress;
    count(&store->tally, publisher,
          (struct publisher_totals){
              .publishers = 1,
              .backlog = progress_backlog(progress, topic->row.messages),
              .unexamined = publisher->filter != NULL
                                ? progress_unexamined(progress, topic->row.messages)
                                : 0,
              .dead = progress->dead,
              .ambiguous = progress->ambiguous,
          });
}

void tally_remove(struct store *store, struct publisher_state *publisher)
{
    count(&store->tally, publisher, (struct publisher_totals){0});
}

void tally_topic(struct store *store, struct topic_state *topic)
{
    struct publisher_tally *tally = &store->tally;
    if (topic->uncounted || topic->counted_messages == topic->row.messages)
        return;
    topic->uncounted = true;
    tally->topics = memory_grow(tally->topics, &tally->topics_capacity, tally->topics_count,
                                sizeof *tally->topics);
    tally->topics[tally->topics_count++] = topic->id;
}

struct publisher_totals tally_totals(struct store *store)
{
    struct publisher_tally *tally = &store->tally;
    while (tally->topics_count > 0) {
        struct publisher_state *publisher;
        struct topic_state *topic = machine_topic(store, tally->topics[--tally->topics_count]);
        if (topic == NULL)
            continue;
        topic->uncounted = false;
        topic->counted_messages = topic->row.messages;
        TAILQ_FOREACH(publisher, &topic->publishers, link)
        tally_publisher(store, publisher);
    }
    return tally->now.totals;
}

/* ---- For views ---- */

/* Copies a summary, with its bits in `busy`, which must have room for them. */
static struct tally_summary copy_of(const struct tally_summary *summary, uint64_t *busy)
{
    struct tally_summary copy = *summary;
    copy.busy = busy;
    if (copy.words > 0)
        memcpy(busy, summary->busy, copy.words * sizeof *busy);
    return copy;
}

void tally_commit(struct store *store)
{
    struct publisher_tally *tally = &store->tally;
    (void)tally_totals(store);
    tally->now.index = store->applied_index;
    pthread_mutex_lock(&tally->mutex);
    struct tally_summary *kept = &tally->commits[tally->commits_count++ % TALLY_COMMITS];
    size_t size = tally->now.words * sizeof *kept->busy;
    *kept = copy_of(&tally->now, memory_resize(kept->busy, size));
    pthread_mutex_unlock(&tally->mutex);
}

bool tally_find(struct publisher_tally *tally, uint64_t index, struct arena *arena,
                struct tally_summary *ret_summary)
{
    bool found = false;
    pthread_mutex_lock(&tally->mutex);
    for (uint64_t age = 1; !found && age <= TALLY_COMMITS && age <= tally->commits_count; age++) {
        const struct tally_summary *kept =
            &tally->commits[(tally->commits_count - age) % TALLY_COMMITS];
        found = kept->index == index;
        if (found)
            *ret_summary = copy_of(kept, arena_take(arena, kept->words * sizeof *kept->busy));
    }
    pthread_mutex_unlock(&tally->mutex);
    return found;
}

bool tally_is_busy(const struct tally_summary *summary, uint32_t id)
{
    return id / WORD_BITS < summary->words &&
           (summary->busy[id / WORD_BITS] >> id % WORD_BITS & 1) != 0;
}

uint32_t tally_next_busy(const struct tally_summary *summary, uint32_t id)
{
    uint64_t from = (uint64_t)id + 1;
    uint64_t mask = UINT64_MAX << from % WORD_BITS;
    for (size_t word = from / WORD_BITS; word < summary->words; word++) {
        uint64_t bits = summary->busy[word] & mask;
        if (bits != 0)
            return (uint32_t)(word * WORD_BITS) + (uint32_t)__builtin_ctzll(bits);
        mask = UINT64_MAX;
    }
    return 0;
}
