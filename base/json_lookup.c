#include "base/json_lookup.h"

#include <stdlib.h>

static int compare_names(struct slice a, struct slice b)
{
    if (a.length != b.length)
        return a.length < b.length ? -1 : 1;
    return a.length == 0 ? 0 : memcmp(a.data, b.data, a.length);
}

static int by_pointer(const void *left, const void *right)
{
    const struct json_lookup *a = left;
    const struct json_lookup *b = right;
    for (uint32_t i = 0; i < a->depth && i < b->depth; i++) {
        int order = compare_names(a->tokens[i].name, b->tokens[i].name);
        if (order != 0)
            return order;
    }
    return (int)a->depth - (int)b->depth;
}

struct json_lookups json_lookups_sort(struct json_lookup *array, size_t count)
{
    qsort(array, count, sizeof *array, by_pointer);
    return (struct json_lookups){.begin = array, .end = array + count};
}

/* Returns the first lookup whose next token is not before this name, or is after it. */
static const struct json_lookup *bound_of(struct json_lookups group, struct slice name,
                                          bool is_after)
{
    while (group.begin < group.end) {
        const struct json_lookup *middle = group.begin + (group.end - group.begin) / 2;
        if (middle->depth == group.depth ||
            compare_names(middle->tokens[group.depth].name, name) < is_after)
            group.begin = middle + 1;
        else
            group.end = middle;
    }
    return group.begin;
}

struct json_lookups json_lookups_below(struct json_lookups group, struct slice name)
{
    group.begin = bound_of(group, name, false);
    group.end = bound_of(group, name, true);
    group.depth++;
    return group;
}

const struct json_lookup *json_lookups_here(struct json_lookups group)
{
    return group.begin < group.end && group.begin->depth == group.depth ? group.begin : NULL;
}

struct pass {
    const struct json_lookup *first;
    struct json_scan scan;
    struct encoder name;
    /* For each lookup, the last value that was read at each beginning of its pointer. Only those of
     * a group's first lookup are used. */
    struct slice **spans;
};

static struct slice *span_of(const struct pass *pass, struct json_lookups group)
{
    return &pass->spans[group.begin - pass->first][group.depth];
}

static struct json_lookups group_of_member(struct pass *pass, struct json_lookups group,
                                           const struct json_value *name)
{
    struct slice text = slice_of(name->span.data + 1, name->span.length - 2);
    if (!name->escaped)
        return json_lookups_below(group, text);
    pass->name.length = 0;
    json_unescape(text, &pass->name);
    if (!json_value_equals(name, encoder_slice(&pass->name)))
        group.end = group.begin; /* It has half of a surrogate pair. */
    return json_lookups_below(group, encoder_slice(&pass->name));
}

static struct json_lookups group_of_item(struct pass *pass, struct json_lookups group,
                                         uint64_t index)
{
    pass->name.length = 0;
    encoder_decimal(&pass->name, index);
    return json_lookups_below(group, encoder_slice(&pass->name));
}

/* Reads the next value. The recursion is at most as deep as the longest pointer. */
static void read_spans(struct pass *pass, struct json_lookups group)
{
    struct json_scan *scan = &pass->scan;
    struct json_value value;
    uint8_t first = json_scan_peek(scan);
    const uint8_t *start = scan->at;
    bool enters = group.begin < group.end && group.end[-1].depth > group.depth;
    if (enters && first == '{') {
        for (json_scan_enter(scan, KIND_OBJECT); json_scan_name(scan, &value);) {
            read_spans(pass, group_of_member(pass, group, &value));
            json_scan_leave(scan, KIND_OBJECT);
        }
    } else if (enters && first == '[') {
        json_scan_enter(scan, KIND_ARRAY);
        for (uint64_t i = 0; json_scan_next(scan); i++) {
            read_spans(pass, group_of_item(pass, group, i));
            json_scan_leave(scan, KIND_ARRAY);
        }
    } else {
        json_scan_value(scan, &value);
    }
    if (group.begin < group.end && scan->failure == NULL)
        *span_of(pass, group) = slice_of(start, (size_t)(scan->at - start));
}

/* If a name occurs twice, the last one counts. So a span counts only within its parent's. */
static void give_values(const struct pass *pass, struct json_lookups group, struct slice parent,
                        struct slice *ret_values)
{
    struct slice span = *span_of(pass, group);
    if (span.length == 0 || span.data < parent.data)
        return;
    for (; json_lookups_here(group) != NULL; group.begin++)
        ret_values[group.begin->number] = span;
    while (group.begin < group.end) {
        struct json_lookups inner =
            json_lookups_below(group, group.begin->tokens[group.depth].name);
        give_values(pass, inner, span, ret_values);
        group.begin = inner.end;
    }
}

bool json_lookups_run(struct json_lookups all, struct slice json, struct slice *ret_values)
{
    size_t count = (size_t)(all.end - all.begin);
    struct arena arena = {};
    struct pass pass = {.first = all.begin,
                        .scan = json_scan_of(json),
                        .spans = arena_take(&arena, count * sizeof *pass.spans)};
    for (size_t i = 0; i < count; i++) {
        size_t size = (all.begin[i].depth + 1) * sizeof **pass.spans;
        pass.spans[i] = memset(arena_take(&arena, size), 0, size);
        ret_values[all.begin[i].number] = slice_of(NULL, 0);
    }
    read_spans(&pass, all);
    bool is_json = json_scan_end(&pass.scan);
    if (is_json && count > 0)
        give_values(&pass, all, json, ret_values);
    encoder_close(&pass.name);
    arena_close(&arena);
    return is_json;
}
