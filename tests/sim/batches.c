#include "batches.h"

#include "ledger_internal.h"
#include "src/delivery/common/batch_id.h"

#include <stdio.h>

enum { REQUESTS_KEPT = 1024 };

/* The last requests of this run, as hashes. */
static struct {
    struct {
        uint64_t id;
        uint64_t items;
    } ring[REQUESTS_KEPT];
    uint32_t count;
} seen;

void batches_run(const struct sim_options *options, struct sim_result *ret)
{
    struct sim_options batching = *options;
    batching.batches = true;
    seen.count = 0;
    sim_run(&batching, ret);
}

void batches_draw(struct world *world, struct publisher_spec *publisher_spec)
{
    struct dice *dice = &world->dice;
    if (!world->options.batches)
        return;
    if (publisher_spec->batch_size == 0) /* A mutant needs room for one more. */
        publisher_spec->batch_size = (uint8_t)dice_between(dice, 2, CHUNK_MAX - 1);
    bool had_batch = publisher_spec->batch != BATCH_NONE;
    publisher_spec->batch = had_batch && dice_chance(dice, 600) ? BATCH_NONE : BATCH_ARRAY;
    publisher_spec->had_batch |= had_batch && publisher_spec->batch == BATCH_NONE;
    publisher_spec->guarantee = AT_LEAST_ONCE;
}

/* ---- Oracles ---- */

static void check_id(struct world *world, const struct delivery_send *sends, uint32_t count)
{
    struct batch_item items[CHUNK_MAX];
    char text[BATCH_ID_SIZE];
    uint64_t positions[CHUNK_MAX];
    for (uint32_t i = 0; i < count; i++) {
        positions[i] = sends[i].shared->position;
        snprintf(items[i].public_id, sizeof items[i].public_id, "%lu", (unsigned long)positions[i]);
    }
    batch_id(items[0].public_id, items + 1, count - 1, text);
    uint64_t id = key_hash(slice_text(text));
    uint64_t hash = key_hash(slice_of((const uint8_t *)positions, count * sizeof *positions));
    for (uint32_t i = 0; i < seen.count && i < REQUESTS_KEPT; i++)
        if (seen.ring[i].id == id && seen.ring[i].items != hash)
            oracle_violate(world, "publisher %u: a known webhook-id comes with other messages",
                           sends->publisher_id);
    seen.ring[seen.count % REQUESTS_KEPT].id = id;
    seen.ring[seen.count++ % REQUESTS_KEPT].items = hash;
}

void batches_check_request(struct world *world, const struct delivery_send *sends, uint32_t count)
{
    uint32_t id = sends->publisher_id;
    if (count > world->clients.specs[id].batch_size)
        oracle_violate(world, "publisher %u: a request has %u messages", id, count);
    for (uint32_t i = 1; i < count; i++)
        if (sends[i].replay_id != sends->replay_id)
            oracle_violate(world, "publisher %u: a replay shares a request with others", id);
    check_id(world, sends, count);
}

void batches_check_outcome(struct world *world, uint32_t publisher_id,
                           const struct outcome *outcome)
{
    bool uses_attempt = outcome->attempt.status >= 300 && !outcome->uncounted;
    if (uses_attempt && track_of(world, publisher_id, outcome->position)->was_batched)
        oracle_violate(world, "publisher %u: position %lu uses an attempt for its whole batch",
                       publisher_id, (unsigned long)outcome->position);
}
