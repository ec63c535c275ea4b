/* urls.h - the state and the functions of a pipeline's order by URL, which pipeline_urls.c describes.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_URLS_H
#define POSTOFFICE_DELIVERY_URLS_H

#include "pending.h"
#include "pipeline.h"
#include "slots.h"
#include "url_lines.h"

struct url_list {
    uint64_t *urls; /* From the index `first` to `count`. */
    size_t first;
    size_t count;
    size_t capacity;
};

struct urls {
    /* The publisher has ORDERING_URL. The pipeline's own options have ORDERING_NONE instead. */
    bool is_chosen;
    bool may_be_kept; /* The result of document_is_ordered(). */
    bool has_keyless; /* A message without a key has been met. */
    bool are_kept;
    struct filter *deletions; /* The compiled delete_when. */
    struct url_lines lines;
    uint32_t waiting; /* The ready slots that wait for their turns, as of the last step. */

    struct url_list woken; /* The lines in which it may be the turn of a message without a slot. */
    struct url_list later; /* The lines whose first messages will be tried early. */
    uint64_t later_ms;     /* The earliest of those times; 0: none. */
    uint64_t looked_ms;    /* When `later` was last moved to `woken`. */
    uint64_t paused_until_ms;
    uint64_t *positions; /* The memory for a read of woken messages. */
    bool had_turn;       /* The last read of retries was such a read. */

    bool is_loading; /* The lines are incomplete, so nothing is sent. */
    bool lacks_some; /* They must be loaded again. */
    bool is_stale;   /* They may have messages that are gone. */
    struct pending read;
    struct url_cursor cursor;
    struct url_check {
        struct url_message *messages;
        size_t count;
        size_t done;
        uint64_t *positions; /* The memory for a read. */
        uint64_t began_ms;
    } check;
};

/* ---- pipeline_urls.c ---- */

/* These note that a message has got a slot, is parked, or leaves the parked ones without a slot. */
void urls_open(struct pipeline *pipeline, struct slot *slot);
void urls_park(struct pipeline *pipeline, const struct prefetched *parked);
void urls_skip(struct pipeline *pipeline, const struct prefetched *parked);
/* Call one of these before a slot is released: after its outcome, withdrawal or erasure, or because
 * the store has not opened it. */
void urls_settled(struct pipeline *pipeline, const struct slot *slot, uint64_t now_ms);
void urls_not_opened(struct pipeline *pipeline, const struct slot *slot);

/* Returns whether the slot's message must not be sent yet. */
bool urls_hold(const struct pipeline *pipeline, const struct slot *slot);
/* Returns whether a later message waits for the slot's. */
bool urls_has_follower(const struct pipeline *pipeline, const struct slot *slot);
/* Gives an outcome to the ready messages that cannot wait in their slots. */
void urls_defer(struct pipeline *pipeline, uint64_t now_ms);

/* Notes that it may be the turn of another message in this line, which may be NULL. */
void urls_wake(struct urls *urls, struct url_line *line);
bool urls_may_wake(const struct pipeline *pipeline);
/* Sets the positions of at most `most` messages whose turn it is. Returns false if there are none. */
bool urls_read_woken(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                     struct due_range *range);
/* Notes that such a read has returned nothing. */
void urls_found_none(struct pipeline *pipeline, uint64_t now_ms);
/* Returns when urls_read_woken() may find more without an event; 0: never. */
uint64_t urls_wake_ms(const struct pipeline *pipeline, uint64_t now_ms);

/* ---- pipeline_urls_load.c ---- */

/* Begins or ends the order by URL as needed. `starts_over` says that the URLs have changed. */
void urls_configure(struct pipeline *pipeline, bool starts_over);
/* Call this with each view of the store, before `reorders` is taken from it. */
void urls_take_counts(struct pipeline *pipeline, const struct pipeline_view *view);
/* Starts the next read of the lines. Returns true while they are incomplete. */
bool urls_load(struct pipeline *pipeline, struct pipeline_effects *effects);
/* Notes that messages in the lines may have been settled or removed. */
void urls_doubt(struct pipeline *pipeline);
/* Removes the messages of a refused grant. Call it once its slots are released. */
void urls_grant_refused(struct pipeline *pipeline);
/* Starts the next read that looks for such messages. Returns when to call it again; 0: never. */
uint64_t urls_check(struct pipeline *pipeline, uint64_t now_ms, struct pipeline_effects *effects);
void urls_close(struct pipeline *pipeline);

#endif
