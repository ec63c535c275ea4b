#include "ranges.h"

void ranges_serialize(struct serializer *s, struct ranges *ranges)
{
    serialize_count(s, &ranges->count, RANGES_MAX);
    for (uint32_t i = 0; i < ranges->count; i++) {
        struct range *range = &ranges->all[i];
        serialize_u64(s, &range->from);
        serialize_u64(s, &range->upto);
        serialize_check(s, range->from <= range->upto && range->upto < UINT64_MAX &&
                               (i == 0 || range[-1].upto < range->from));
    }
}

const struct range *ranges_find(const struct ranges *ranges, uint64_t position)
{
    for (uint32_t i = 0; i < ranges->count; i++)
        if (ranges->all[i].from <= position && position <= ranges->all[i].upto)
            return &ranges->all[i];
    return NULL;
}

/* Takes up to one range too many. The first always stays, so that adding makes progress. */
static void replace(struct ranges *ranges, const struct range *list, uint32_t count)
{
    uint32_t shortest = 1;
    for (uint32_t i = 2; i < count; i++)
        if (list[i].upto - list[i].from < list[shortest].upto - list[shortest].from)
            shortest = i;
    ranges->count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (count <= RANGES_MAX || i != shortest)
            ranges->all[ranges->count++] = list[i];
}

void ranges_add_upto(struct ranges *ranges, uint64_t upto)
{
    struct range list[RANGES_MAX + 1] = {{0, upto}};
    uint32_t count = 1;
    for (uint32_t i = 0; i < ranges->count; i++) {
        if (ranges->all[i].from > upto + 1)
            list[count++] = ranges->all[i];
        else if (ranges->all[i].upto > upto)
            list[0].upto = ranges->all[i].upto;
    }
    replace(ranges, list, count);
}

bool ranges_remove(struct ranges *ranges, uint64_t from, uint64_t upto)
{
    struct range list[RANGES_MAX + 1];
    uint32_t count = 0;
    bool found = false;
    for (uint32_t i = 0; i < ranges->count; i++) {
        struct range range = ranges->all[i];
        if (range.upto < from || range.from > upto) {
            list[count++] = range;
            continue;
        }
        found = true;
        if (range.from < from)
            list[count++] = (struct range){range.from, from - 1};
        if (range.upto > upto)
            list[count++] = (struct range){upto + 1, range.upto};
    }
    if (found)
        replace(ranges, list, count);
    return found;
}
