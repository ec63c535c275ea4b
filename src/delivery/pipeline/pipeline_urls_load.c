/* Keeps the lines of URLs (pipeline_urls.c) equal to the store.
 *
 * A line must never lack a message, because a later one would overtake it. So a new leader *loads* all
 * retries and parked messages before it sends anything, and so does a change of the URL's options. With
 * ORDERING_KEY that waits until a message without a key turns up.
 *
 * A line may have messages that are gone, which only delays the others. After a discard or an erasure
 * they are therefore *checked* against the store, while delivery goes on. */
#include "pipeline_internal.h"

#include "storage/model/feature_level.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    CHECK_PAGE = 8192,
    /* The pause between two checks. It grows with the lines, so that checks take a tenth of a core. */
    CHECK_PAUSE_MS = 50,
    CHECKED_PER_PAUSE_MS = 100,
};

static void end_check(struct urls *urls)
{
    free(urls->check.messages);
    urls->check.messages = NULL;
    urls->check.count = urls->check.done = 0;
}

static void forget(struct urls *urls)
{
    url_lines_close(&urls->lines);
    urls->woken.first = urls->woken.count = urls->later.count = 0;
    urls->later_ms = 0;
    end_check(urls);
    pending_invalidate(&urls->read);
}

void urls_close(struct pipeline *pipeline)
{
    struct urls *urls = &pipeline->urls;
    forget(urls);
    free(urls->woken.urls);
    free(urls->later.urls);
    free(urls->positions);
    free(urls->check.positions);
    filter_unref(urls->deletions);
}

/* ---- Loading ---- */

static bool are_needed(const struct pipeline *pipeline)
{
    const struct urls *urls = &pipeline->urls;
    return urls->is_chosen ||
           (urls->has_keyless && urls->may_be_kept &&
            restrictions_have_level(pipeline->restrictions, FEATURE_LEVEL_UNSENT));
}

bool pipeline_orders_urls(const struct pipeline *pipeline)
{
    return pipeline->urls.are_kept;
}

void urls_configure(struct pipeline *pipeline, bool starts_over)
{
    struct urls *urls = &pipeline->urls;
    if (!starts_over && !urls->lacks_some && urls->are_kept == are_needed(pipeline))
        return;
    forget(urls);
    urls->is_loading = urls->are_kept = are_needed(pipeline);
    urls->lacks_some = false;
    urls->cursor = (struct url_cursor){};
    filter_unref(urls->deletions);
    urls->deletions = urls->are_kept ? filter_of_stored(pipeline->options.delete_when) : NULL;
    for (uint32_t i = 0; i < pipeline->slots.capacity; i++)
        if (pipeline->slots.array[i].state != SLOT_FREE)
            urls_open(pipeline, &pipeline->slots.array[i]);
}

void urls_take_counts(struct pipeline *pipeline, const struct pipeline_view *view)
{
    struct urls *urls = &pipeline->urls;
    struct retries *retries = &pipeline->retries;
    urls->has_keyless |= view->retrying > view->ordered_waits || view->deferred > 0;
    /* A new order may have turned new messages into retries. */
    urls->lacks_some |= urls->are_kept && pipeline->reorders && !view->reorders;
    if (view->deferred == 0 || urls->is_chosen || urls->may_be_kept)
        return;
    /* The order by URL was removed. The scan leaves out all other messages that were ever tried. */
    if (retries->replan.from_ms == 0)
        retries->replan.since_ms = 1;
    retries->replan.from_ms = 1;
}

bool urls_load(struct pipeline *pipeline, struct pipeline_effects *effects)
{
    struct urls *urls = &pipeline->urls;
    /* The store lacks the messages that a grant in flight parks. */
    if (urls->is_loading && !pending_in_flight(&urls->read) &&
        !pending_in_flight(&pipeline->feed.grant)) {
        /* The excluded messages that were read so far may lack their payloads. */
        unpark_stop(pipeline);
        pipeline_restart_feed(pipeline);
        pending_invalidate(&pipeline->feed.read);
        pending_begin(&urls->read);
        effects->urls_from = &urls->cursor;
    }
    return urls->is_loading;
}

void pipeline_take_urls(struct pipeline *pipeline, int code, const struct url_cursor *next,
                        const struct url_message *messages, uint32_t count, uint64_t now_ms)
{
    struct urls *urls = &pipeline->urls;
    if (!pending_finish(&urls->read))
        return;
    if (code != 0) {
        pipeline_back_off(pipeline, now_ms);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct url_message message = messages[i];
        message.has_key &= pipeline->options.ordering == ORDERING_KEY;
        /* One that is there has had a slot meanwhile. */
        if (message.url != 0 && url_lines_place(&urls->lines, &message) == NULL)
            urls_wake(urls, url_lines_set(&urls->lines, &message));
    }
    urls->cursor = *next;
    urls->is_loading = !next->is_done;
    urls_doubt(pipeline); /* A message may have been settled during the read. */
}

/* ---- Checking ---- */

void urls_doubt(struct pipeline *pipeline)
{
    pipeline->urls.is_stale = pipeline->urls.are_kept;
}

static void copy_places(struct urls *urls, const struct url_line *line, bool has_key, uint64_t from)
{
    const struct url_places *places = has_key ? &line->keyed : &line->keyless;
    for (uint32_t i = url_places_below(places, from); i < places->count; i++)
        if (url_places_at(places, i)->wait != URL_OPEN)
            urls->check.messages[urls->check.count++] =
                (struct url_message){.position = url_places_at(places, i)->position,
                                     .url = line->url,
                                     .has_key = has_key};
}

/* Puts the messages without a slot into `check`, from a position on. */
static void copy_lines(struct urls *urls, uint64_t from)
{
    end_check(urls);
    urls->check.messages = memory_new(urls->lines.places * sizeof *urls->check.messages);
    for (struct url_line *line = NULL; (line = url_lines_next(&urls->lines, line)) != NULL;) {
        copy_places(urls, line, false, from);
        copy_places(urls, line, true, from);
    }
}

/* Another message may get the position of one that was granted early. */
void urls_grant_refused(struct pipeline *pipeline)
{
    struct urls *urls = &pipeline->urls;
    if (!urls->are_kept)
        return;
    if (!urls->is_loading)
        pending_invalidate(&urls->read);
    copy_lines(urls, pipeline->feed.next);
    for (size_t i = 0; i < urls->check.count; i++)
        urls_wake(urls, url_lines_remove(&urls->lines, &urls->check.messages[i]));
    end_check(urls);
    urls_doubt(pipeline);
}

uint64_t urls_check(struct pipeline *pipeline, uint64_t now_ms, struct pipeline_effects *effects)
{
    struct urls *urls = &pipeline->urls;
    struct url_check *check = &urls->check;
    if (urls->is_loading || pending_in_flight(&urls->read) ||
        (check->count == 0 && !urls->is_stale))
        return 0;
    if (check->count == 0) {
        uint64_t pause_ms = CHECK_PAUSE_MS + urls->lines.places / CHECKED_PER_PAUSE_MS;
        if (now_ms - check->began_ms < pause_ms)
            return check->began_ms + pause_ms;
        urls->is_stale = false;
        urls->lines.stamp++;
        check->began_ms = now_ms;
        copy_lines(urls, 0);
    }
    if (now_ms < pipeline->backoff_until_ms && check->count > 0)
        return pipeline->backoff_until_ms;
    effects->check_count = (uint32_t)MIN(check->count - check->done, CHECK_PAGE);
    if (effects->check_count == 0)
        return 0;
    check->positions = memory_resize(check->positions, effects->check_count * sizeof(uint64_t));
    for (uint32_t i = 0; i < effects->check_count; i++)
        check->positions[i] = check->messages[check->done + i].position;
    effects->check_positions = check->positions;
    pending_begin(&urls->read);
    return 0;
}

void pipeline_take_gone(struct pipeline *pipeline, int code, const bool *gone, uint32_t count,
                        uint64_t now_ms)
{
    struct urls *urls = &pipeline->urls;
    if (!pending_finish(&urls->read))
        return;
    if (code != 0) {
        pipeline_back_off(pipeline, now_ms);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct url_message *message = &urls->check.messages[urls->check.done++];
        const struct url_place *place = url_lines_place(&urls->lines, message);
        /* A user may have sent it again since. */
        if (gone[i] && place != NULL && place->stamp != urls->lines.stamp)
            urls_wake(urls, url_lines_remove(&urls->lines, message));
    }
    if (urls->check.done == urls->check.count)
        end_check(urls);
}
