/* url_lines.h - for each URL, the *line* of messages that are neither new nor settled, by position.
 *
 * Two messages of a line *conflict* unless both have keys, which the store orders. So a line keeps
 * the two kinds apart, and finds in constant time whether a message has to wait.
 * Thread: the loop; no I/O. */
#ifndef POSTOFFICE_DELIVERY_URL_LINES_H
#define POSTOFFICE_DELIVERY_URL_LINES_H

#include "storage/query/query_urls.h"

struct url_place {
    uint64_t position;
    uint32_t stamp; /* The `stamp` of struct url_lines at its last change. */
    enum url_wait wait;
};

struct url_places {
    struct url_place *array; /* Ascending, from the index `first`. */
    uint32_t first;
    uint32_t count;
    uint32_t capacity;
    uint32_t deferred; /* Those with URL_DEFERRED. */
};

struct url_line {
    struct url_line *next; /* In its bucket. */
    uint64_t url;
    struct url_places keyless;
    struct url_places keyed;
    /* The rest belongs to pipeline_urls.c. */
    struct {
        uint64_t position; /* The message that has failed last. */
        uint64_t at_ms;    /* When it may be tried early. */
        uint32_t failures;
    } early;
    bool is_woken;
    bool is_later;
};

/* Zero-initialised: empty. */
struct url_lines {
    struct url_line **buckets;
    size_t capacity;
    size_t count;
    size_t places;
    uint32_t stamp;
};

static inline struct url_place *url_places_at(const struct url_places *places, uint32_t index)
{
    return &places->array[places->first + index];
}
/* Returns how many places lie below the position. */
uint32_t url_places_below(const struct url_places *places, uint64_t position);

struct url_line *url_lines_find(const struct url_lines *lines, uint64_t url);
/* Returns the line after this one, in no particular order; NULL begins and ends. */
struct url_line *url_lines_next(const struct url_lines *lines, const struct url_line *line);
/* Returns the message's place, which is valid until its line changes, or NULL. */
const struct url_place *url_lines_place(const struct url_lines *lines,
                                        const struct url_message *message);
/* Adds the message, or changes what it waits for. Returns its line. */
struct url_line *url_lines_set(struct url_lines *lines, const struct url_message *message);
/* Removes the message. Returns its line; NULL: that is empty now, or has not had it. */
struct url_line *url_lines_remove(struct url_lines *lines, const struct url_message *message);
void url_lines_close(struct url_lines *lines);

/* Returns the position of the nearest earlier message that conflicts with this one; 0: none. */
uint64_t url_line_ahead(const struct url_line *line, uint64_t position, bool has_key);
/* Returns whether a later message conflicts with this one. */
bool url_line_has_follower(const struct url_line *line, uint64_t position, bool has_key);

#endif
