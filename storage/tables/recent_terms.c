#include "storage/tables/recent_terms.h"

#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

enum { TAG_BITS = 16 };

static uint16_t tag_of(uint32_t topic_id, uint32_t hash)
{
    return (uint16_t)(hash + topic_id);
}

void recent_terms_open(struct recent_terms *recent)
{
    *recent = (struct recent_terms){.ring = memory_new(RECENT_TERMS * sizeof *recent->ring)};
}

void recent_terms_close(struct recent_terms *recent)
{
    free((void *)recent->ring);
}

static void push(struct recent_terms *recent, uint64_t id, uint16_t tag)
{
    uint64_t at = atomic_load(&recent->added);
    atomic_store_explicit(&recent->ring[at % RECENT_TERMS], id << TAG_BITS | tag,
                          memory_order_release);
    atomic_store_explicit(&recent->added, at + 1, memory_order_release);
}

void recent_terms_add(struct recent_terms *recent, uint64_t id, const struct term_entry *entries,
                      uint32_t count)
{
    /* The oldest message of the ring counts as unknown, because it may have lost terms. */
    if (atomic_load(&recent->added) == 0)
        push(recent, id - 1, 0);
    for (uint32_t i = 0; i < count; i++)
        push(recent, id, tag_of(entries[i].topic_id, entries[i].hash));
}

struct recent_found recent_terms_find(const struct recent_terms *recent,
                                      const struct recent_query *query, struct arena *arena)
{
    uint8_t wanted[(1 << TAG_BITS) / 8] = {0};
    for (uint32_t i = 0; i < query->topic_count; i++) {
        uint16_t tag = tag_of(query->topics[i], query->hash);
        wanted[tag / 8] |= (uint8_t)(1u << tag % 8);
    }
    struct encoder ids = {0};
    uint64_t end = query->last_id >> (63 - TAG_BITS) == 0 ? atomic_load(&recent->added) : 0;
    uint64_t id = UINT64_MAX;
    for (uint64_t at = end; at > 0 && end - at < RECENT_TERMS && id > query->after_id; at--) {
        uint64_t entry = atomic_load(&recent->ring[(at - 1) % RECENT_TERMS]);
        if (entry >> TAG_BITS > id)
            break; /* The writer has come round. */
        id = entry >> TAG_BITS;
        if ((wanted[(uint16_t)entry / 8] >> entry % 8 & 1) != 0 && id <= query->last_id)
            encoder_bytes(&ids, slice_of(&id, sizeof id));
    }
    const struct recent_found found = {
        .after_id = MAX(MIN(id, query->last_id), query->after_id),
        .ids = (const void *)arena_copy(arena, encoder_slice(&ids)).data,
        .count = ids.length / sizeof id};
    encoder_close(&ids);
    return found;
}
