#include "url_lines.h"

#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

/* ---- Places ---- */

uint32_t url_places_below(const struct url_places *places, uint64_t position)
{
    uint32_t low = 0, high = places->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (url_places_at(places, middle)->position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct url_place *places_find(const struct url_places *places, uint64_t position)
{
    uint32_t index = url_places_below(places, position);
    bool has = index < places->count && url_places_at(places, index)->position == position;
    return has ? url_places_at(places, index) : NULL;
}

static struct url_place *places_insert(struct url_places *places, uint64_t position)
{
    if (places->first + places->count == places->capacity) {
        places->capacity = MAX(2 * places->count, 1);
        struct url_place *larger = memory_new(places->capacity * sizeof *larger);
        if (places->count > 0)
            memcpy(larger, url_places_at(places, 0), places->count * sizeof *larger);
        free(places->array);
        places->array = larger;
        places->first = 0;
    }
    uint32_t index = url_places_below(places, position);
    struct url_place *place = url_places_at(places, index);
    memmove(place + 1, place, (places->count++ - index) * sizeof *place);
    *place = (struct url_place){.position = position};
    return place;
}

/* Moves the shorter side, because messages with keys leave from both ends. */
static void places_remove(struct url_places *places, struct url_place *place)
{
    struct url_place *first = url_places_at(places, 0);
    size_t before = (size_t)(place - first), after = --places->count - before;
    places->deferred -= place->wait == URL_DEFERRED;
    if (before > after) {
        memmove(place, place + 1, after * sizeof *place);
        return;
    }
    memmove(first + 1, first, before * sizeof *place);
    places->first++;
}

static uint64_t last_below(const struct url_places *places, uint64_t position)
{
    uint32_t count = url_places_below(places, position);
    return count == 0 ? 0 : url_places_at(places, count - 1)->position;
}

uint64_t url_line_ahead(const struct url_line *line, uint64_t position, bool has_key)
{
    uint64_t keyed = has_key ? 0 : last_below(&line->keyed, position);
    uint64_t keyless = last_below(&line->keyless, position);
    return MAX(keyless, keyed);
}

bool url_line_has_follower(const struct url_line *line, uint64_t position, bool has_key)
{
    return last_below(&line->keyless, UINT64_MAX) > position ||
           (!has_key && last_below(&line->keyed, UINT64_MAX) > position);
}

/* ---- The table ---- */

static struct url_line **link_to(const struct url_lines *lines, uint64_t url)
{
    struct url_line **link = &lines->buckets[url & (lines->capacity - 1)];
    while (*link != NULL && (*link)->url != url)
        link = &(*link)->next;
    return link;
}

static void grow(struct url_lines *lines)
{
    struct url_line **old = lines->buckets;
    size_t count = lines->capacity;
    lines->capacity = MAX(16, 2 * count);
    lines->buckets = memory_new_zeroed(lines->capacity, sizeof *old);
    for (size_t i = 0; i < count; i++)
        for (struct url_line *line = old[i], *next; line != NULL; line = next) {
            next = line->next;
            line->next = NULL;
            *link_to(lines, line->url) = line;
        }
    free(old);
}

static void line_free(struct url_line *line)
{
    free(line->keyless.array);
    free(line->keyed.array);
    free(line);
}

static struct url_places *places_of(struct url_line *line, const struct url_message *message)
{
    return message->has_key ? &line->keyed : &line->keyless;
}

struct url_line *url_lines_find(const struct url_lines *lines, uint64_t url)
{
    return lines->count == 0 ? NULL : *link_to(lines, url);
}

struct url_line *url_lines_next(const struct url_lines *lines, const struct url_line *line)
{
    if (line != NULL && line->next != NULL)
        return line->next;
    for (size_t i = line == NULL ? 0 : (line->url & (lines->capacity - 1)) + 1; i < lines->capacity;
         i++)
        if (lines->buckets[i] != NULL)
            return lines->buckets[i];
    return NULL;
}

const struct url_place *url_lines_place(const struct url_lines *lines,
                                        const struct url_message *message)
{
    struct url_line *line = url_lines_find(lines, message->url);
    return line == NULL ? NULL : places_find(places_of(line, message), message->position);
}

struct url_line *url_lines_set(struct url_lines *lines, const struct url_message *message)
{
    if (lines->count == lines->capacity)
        grow(lines);
    struct url_line **link = link_to(lines, message->url);
    if (*link == NULL) {
        *link = memory_new(sizeof **link);
        **link = (struct url_line){.url = message->url};
        lines->count++;
    }
    struct url_places *places = places_of(*link, message);
    struct url_place *place = places_find(places, message->position);
    if (place == NULL) {
        place = places_insert(places, message->position);
        lines->places++;
    }
    places->deferred -= place->wait == URL_DEFERRED;
    places->deferred += message->wait == URL_DEFERRED;
    place->wait = message->wait;
    place->stamp = lines->stamp;
    return *link;
}

struct url_line *url_lines_remove(struct url_lines *lines, const struct url_message *message)
{
    struct url_line *line = url_lines_find(lines, message->url);
    struct url_place *place =
        line == NULL ? NULL : places_find(places_of(line, message), message->position);
    if (place == NULL)
        return NULL;
    places_remove(places_of(line, message), place);
    lines->places--;
    if (line->keyless.count + line->keyed.count > 0)
        return line;
    *link_to(lines, line->url) = line->next;
    lines->count--;
    line_free(line);
    return NULL;
}

void url_lines_close(struct url_lines *lines)
{
    for (struct url_line *line = url_lines_next(lines, NULL), *next; line != NULL; line = next) {
        next = url_lines_next(lines, line);
        line_free(line);
    }
    free(lines->buckets);
    *lines = (struct url_lines){};
}
