#include "filter_index.h"

#include "base/json_lookup.h"
#include "filter_internal.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

/* A shorter payload is parsed in less time than it takes to note its places. Those of many short
 * payloads would also overwrite each other before the next publisher has its turn. */
enum { INDEXED_BYTES_MIN = 256, INDEXED_BYTES_A_POINTER = 64 };

/* ---- The table ---- */

struct place {
    uint32_t from;
    uint32_t length; /* 0: the value is missing. */
    enum json_kind kind;
    bool escaped;
};

struct entry {
    uint64_t message_id;
    uint64_t pointer; /* The index's `base` plus the pointer's number; 0: the entry is empty. */
    struct place place;
};

struct filter_places {
    uint32_t references;
    uint64_t last_base;
    pthread_mutex_t mutex;
    struct entry *entries;
};

struct filter_index {
    uint32_t references;
    struct filter_places *places;
    uint64_t base;
    struct arena arena; /* Holds the pointers' tokens. */
    struct json_lookup *pointers;
    size_t count;
    size_t capacity;
};

struct filter_places *filter_places_new(void)
{
    struct filter_places *places = memory_new_zeroed(1, sizeof *places);
    places->references = 1;
    places->entries = memory_new_zeroed(BOUND_INDEXED_PLACES, sizeof *places->entries);
    pthread_mutex_init(&places->mutex, NULL);
    return places;
}

void filter_places_unref(struct filter_places *places)
{
    if (places == NULL || --places->references > 0)
        return;
    pthread_mutex_destroy(&places->mutex);
    free(places->entries);
    free(places);
}

/* The entries of consecutive messages are neighbours, so that they do not overwrite each other. */
static struct entry *entry_of(const struct filter_index *index, uint64_t message_id,
                              uint32_t number)
{
    uint64_t first = XXH3_64bits(&index->base, sizeof index->base) + message_id * index->count;
    return &index->places->entries[(first + number) % BOUND_INDEXED_PLACES];
}

/* ---- The index ---- */

struct filter_index *filter_index_new(struct filter_places *places)
{
    struct filter_index *index = memory_new_zeroed(1, sizeof *index);
    index->references = 1;
    index->places = places;
    index->base = places->last_base += BOUND_INDEXED_POINTERS;
    index->pointers = memory_grow(NULL, &index->capacity, 0, sizeof *index->pointers);
    places->references++;
    return index;
}

struct filter_index *filter_index_ref(struct filter_index *index)
{
    if (index != NULL)
        index->references++;
    return index;
}

void filter_index_unref(struct filter_index *index)
{
    if (index == NULL || --index->references > 0)
        return;
    filter_places_unref(index->places);
    arena_close(&index->arena);
    free(index->pointers);
    free(index);
}

static struct json_lookups all_pointers(const struct filter_index *index)
{
    return (struct json_lookups){.begin = index->pointers, .end = index->pointers + index->count};
}

/* The names that lead to a node of a filter, from the last one back. */
struct path {
    const struct path *parent;
    struct slice name;
    uint32_t depth;
};

static struct json_lookups group_at(const struct filter_index *index, const struct path *path)
{
    return path->depth == 0 ? all_pointers(index)
                            : json_lookups_below(group_at(index, path->parent), path->name);
}

static void add_pointer(struct filter_index *index, const struct path *path)
{
    struct json_lookups group = group_at(index, path);
    if (index->count == BOUND_INDEXED_POINTERS || json_lookups_here(group) != NULL)
        return;
    size_t at = (size_t)(group.begin - index->pointers);
    struct json_token *tokens = arena_take(&index->arena, path->depth * sizeof *tokens);
    for (const struct path *each = path; each->depth > 0; each = each->parent)
        tokens[each->depth - 1] = (struct json_token){arena_copy(&index->arena, each->name), 0};
    index->pointers =
        memory_grow(index->pointers, &index->capacity, index->count, sizeof *index->pointers);
    memmove(index->pointers + at + 1, index->pointers + at,
            (index->count - at) * sizeof *index->pointers);
    index->pointers[at] = (struct json_lookup){tokens, path->depth, (uint32_t)index->count++};
}

static void add_below(struct filter_index *index, const struct filter *filter, uint32_t node,
                      const struct path *path)
{
    if (filter->nodes[node].slot != FILTER_NONE)
        add_pointer(index, path);
    for (uint32_t child = filter->nodes[node].child; child != FILTER_NONE;
         child = filter->nodes[child].sibling)
        add_below(index, filter, child,
                  &(struct path){path, filter->nodes[child].name, path->depth + 1});
}

void filter_index_add(struct filter_index *index, const struct filter *filter)
{
    if (filter != NULL)
        add_below(index, filter, 0, &(struct path){});
}

/* ---- One filter and one message ---- */

struct search {
    const struct filter_index *index;
    const struct filter *filter;
    struct filter_payload *payload;
    /* These three have an item for each of the filter's pointers. */
    uint32_t slots[FILTER_SLOTS];
    uint32_t numbers[FILTER_SLOTS];
    struct place places[FILTER_SLOTS];
    uint32_t count;
    /* The part of the payload that has been read. */
    struct slice part;
    size_t part_from;
};

/* Returns false if the index lacks one of the pointers. */
static bool number_below(struct search *search, uint32_t node, struct json_lookups group)
{
    const struct filter_node *nodes = search->filter->nodes;
    if (nodes[node].slot != FILTER_NONE) {
        if (json_lookups_here(group) == NULL)
            return false;
        search->slots[search->count] = nodes[node].slot;
        search->numbers[search->count++] = group.begin->number;
    }
    for (uint32_t child = nodes[node].child; child != FILTER_NONE; child = nodes[child].sibling)
        if (!number_below(search, child, json_lookups_below(group, nodes[child].name)))
            return false;
    return true;
}

static bool read_part(struct search *search, size_t from, size_t upto)
{
    const struct filter_payload *payload = search->payload;
    if (from >= upto ||
        (from >= search->part_from && upto <= search->part_from + search->part.length))
        return true;
    search->part_from = from;
    if (payload->read(payload->context, from, upto - from, &search->part))
        return true;
    search->part = slice_of(NULL, 0);
    return false;
}

static bool recall_places(struct search *search)
{
    const struct filter_index *index = search->index;
    uint64_t id = search->payload->id;
    bool has_all = true;
    pthread_mutex_lock(&index->places->mutex);
    for (uint32_t i = 0; has_all && i < search->count; i++) {
        const struct entry *entry = entry_of(index, id, search->numbers[i]);
        has_all = entry->message_id == id && entry->pointer == index->base + search->numbers[i];
        search->places[i] = entry->place;
    }
    pthread_mutex_unlock(&index->places->mutex);
    return has_all;
}

static struct place place_of(struct slice payload, struct slice value)
{
    if (value.length == 0)
        return (struct place){};
    enum json_kind kind = json_kind_of(value.data[0]);
    return (struct place){.from = (uint32_t)(value.data - payload.data),
                          .length = (uint32_t)value.length,
                          .kind = kind,
                          .escaped = kind == KIND_STRING &&
                                     memchr(value.data, '\\', value.length) != NULL};
}

static bool look_up_places(struct search *search)
{
    const struct filter_index *index = search->index;
    struct filter_payload *payload = search->payload;
    struct slice values[BOUND_INDEXED_POINTERS];
    struct place places[BOUND_INDEXED_POINTERS];
    payload->parsed += payload->bytes.length;
    if (!read_part(search, 0, payload->bytes.length) ||
        !json_lookups_run(all_pointers(index), search->part, values))
        return false;
    for (uint32_t i = 0; i < index->count; i++)
        places[i] = place_of(search->part, values[i]);
    for (uint32_t i = 0; i < search->count; i++)
        search->places[i] = places[search->numbers[i]];
    pthread_mutex_lock(&index->places->mutex);
    for (uint32_t i = 0; i < index->count; i++)
        *entry_of(index, payload->id, i) = (struct entry){payload->id, index->base + i, places[i]};
    pthread_mutex_unlock(&index->places->mutex);
    return true;
}

static bool is_worth_noting(const struct filter_index *index, size_t length)
{
    return length >= MAX(INDEXED_BYTES_MIN, INDEXED_BYTES_A_POINTER * index->count);
}

/* Returns false if the filter must parse the payload itself. */
static bool find_places(struct search *search)
{
    const struct filter_payload *payload = search->payload;
    search->count = 0;
    search->part_from = 0;
    search->part = payload->read == NULL ? payload->bytes : slice_of(NULL, 0);
    return search->index != NULL && is_worth_noting(search->index, payload->bytes.length) &&
           number_below(search, 0, all_pointers(search->index)) &&
           (recall_places(search) || look_up_places(search));
}

/* No test examines the bytes of an object, and only `any` those of a list. */
static bool needs_bytes(const struct search *search, struct place place)
{
    return place.length > 0 && place.kind != KIND_OBJECT &&
           (place.kind != KIND_ARRAY || search->filter->searches > 0);
}

static bool read_values(struct search *search)
{
    size_t from = SIZE_MAX, upto = 0;
    for (uint32_t i = 0; i < search->count; i++) {
        struct place place = search->places[i];
        if (needs_bytes(search, place)) {
            from = MIN(from, place.from);
            upto = MAX(upto, (size_t)place.from + place.length);
        }
    }
    return read_part(search, from, upto);
}

static void find_values(void *context, struct filter_match *match)
{
    struct search *search = context;
    if (!find_places(search)) {
        search->payload->parsed += search->payload->bytes.length;
        if (read_part(search, 0, search->payload->bytes.length))
            filter_match_parse(match, search->part);
        return;
    }
    bool is_read = read_values(search);
    for (uint32_t i = 0; is_read && i < search->count; i++) {
        struct place place = search->places[i];
        struct json_value value = {.kind = place.kind, .escaped = place.escaped};
        if (needs_bytes(search, place))
            value.span =
                slice_of(search->part.data + (place.from - search->part_from), place.length);
        if (place.length > 0)
            filter_match_give(match, search->slots[i], value);
    }
}

/* The arrays are left as they are, because most filters use one item of them. */
static void search_begin(struct search *search, const struct filter_index *index,
                         const struct filter *filter, struct filter_payload *payload)
{
    search->index = index;
    search->filter = filter;
    search->payload = payload;
}

bool filter_index_match(const struct filter_index *index, const struct filter *filter,
                        struct slice attributes, struct filter_payload *payload)
{
    struct search search;
    search_begin(&search, index, filter, payload);
    return filter_match_with(filter, attributes, find_values, &search);
}

size_t filter_index_prepare(const struct filter_index *index, const struct filter *filter,
                            struct filter_payload *payload)
{
    struct search search;
    size_t bytes = 0;
    search_begin(&search, index, filter, payload);
    if (!find_places(&search))
        return payload->bytes.length;
    for (uint32_t i = 0; i < search.count; i++)
        bytes += needs_bytes(&search, search.places[i]) ? search.places[i].length : 0;
    return bytes;
}
