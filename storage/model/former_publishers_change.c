/* Writes the list, and searches it by target. Masking needs OpenSSL, which delivery must not link
 * for reading it. */
#include "former_publishers.h"

#include "former_targets.h"
#include "target_mask.h"
#include "target_place.h"

static void append_masked(struct encoder *list, struct former_publisher entry)
{
    struct arena arena = {0};
    if (entry.type != PUBLISHER_PUBSUB)
        entry.target = target_mask_path(entry.target, &arena);
    former_publishers_append(list, entry);
    arena_close(&arena);
}

void former_publishers_append_targets(struct encoder *list, uint32_t id, enum publisher_type type,
                                      struct slice targets)
{
    struct former_publisher entry = {.id = id, .type = type};
    uint64_t until_ms;
    while (former_targets_next(&targets, &until_ms, &entry.target))
        if (entry.target.length > 0)
            append_masked(list, entry);
}

/* Appends a publisher's entries, but for those that one of `later` makes needless. Returns their
 * number. */
static uint32_t append_needed(struct encoder *out, struct slice own, struct slice later,
                              uint64_t end)
{
    struct former_publisher entry, other;
    uint32_t count = 0;
    while (former_publishers_next(&own, &entry) == 0) {
        bool is_needless = false;
        for (struct slice rest = later; !is_needless && former_publishers_next(&rest, &other) == 0;)
            is_needless = slice_equal(entry.target, other.target) &&
                          (entry.name.length == 0 || slice_equal(entry.name, other.name));
        entry.end = end;
        if (!is_needless)
            former_publishers_append(out, entry);
        count += !is_needless;
    }
    return count;
}

/* Deleted ones are in the order of their ends, so the last that is forgotten can stand for all. */
static void append_newest(struct encoder *out, struct slice list, uint32_t count)
{
    struct former_publisher entry, forgotten = {0};
    for (; count > BOUND_FORMER_PUBLISHERS && former_publishers_next(&list, &entry) == 0; count--)
        if (entry.end != 0)
            forgotten =
                (struct former_publisher){.id = entry.id, .type = entry.type, .end = entry.end};
    if (forgotten.id != 0)
        former_publishers_append(out, forgotten);
    encoder_bytes(out, list);
}

struct slice former_publishers_add(struct slice list, uint32_t id,
                                   const struct publisher_options *old, struct slice targets,
                                   uint64_t end, struct arena *arena)
{
    struct encoder all = {0}, earlier = {0}, own = {0}, last = {0}, kept = {0};
    struct former_publisher entry;
    uint32_t count = 0;
    former_publishers_append_targets(&earlier, id, old->type, targets);
    while (former_publishers_next(&list, &entry) == 0) {
        former_publishers_append(entry.id == id ? &own : &all, entry);
        count += entry.id != id;
    }
    append_masked(&last, (struct former_publisher){
                             .id = id,
                             .type = old->type,
                             .name = (old->of_customer & CUSTOMER_UNSIGNED) != 0 ? slice_of(NULL, 0)
                                                                                 : old->name,
                             .target = old->target});
    count += append_needed(&all, encoder_slice(&earlier), encoder_slice(&own), end);
    count += append_needed(&all, encoder_slice(&own), encoder_slice(&last), end);
    count += append_needed(&all, encoder_slice(&last), slice_of(NULL, 0), end);
    append_newest(&kept, encoder_slice(&all), count);
    list = arena_copy(arena, encoder_slice(&kept));
    encoder_close(&all);
    encoder_close(&earlier);
    encoder_close(&own);
    encoder_close(&last);
    encoder_close(&kept);
    return list;
}

static struct slice place_of(enum publisher_type type, struct slice target, struct arena *arena)
{
    return type == PUBLISHER_PUBSUB ? target : target_place(target_mask_path(target, arena), arena);
}

uint64_t former_publishers_end_at(struct slice list, const struct publisher_options *options,
                                  uint64_t start)
{
    struct former_publisher entry;
    struct arena arena = {};
    struct slice place = list.length > 0 ? place_of(options->type, options->target, &arena) : list;
    uint64_t end = start;
    while (former_publishers_next(&list, &entry) == 0)
        if (entry.end > end && (entry.target.length == 0 ||
                                (entry.type == options->type &&
                                 slice_equal(place_of(entry.type, entry.target, &arena), place))))
            end = entry.end;
    arena_close(&arena);
    return end > start ? end : 0;
}
