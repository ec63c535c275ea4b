#include "storage/query/query_urls.h"

#include "storage/model/document.h"
#include "storage/query/view.h"
#include "storage/tables/blocked.h"
#include "storage/tables/delivery_row.h"

/* Each page is a trip to the loop, and the publisher sends nothing until it has had the last one. */
enum { PAGE_MESSAGES = 8192, PAGE_BYTES = 16 * 1024 * 1024 };

struct page {
    struct view *view;
    struct publisher publisher;
    struct progress progress;
    struct filter *deletions;
    struct log_walk walk;
    struct url_message *messages;
    uint32_t count;
    uint32_t looks;
    size_t bytes;
};

static bool is_full(const struct page *page)
{
    return page->looks >= PAGE_MESSAGES || page->bytes >= PAGE_BYTES;
}

/* The message borrows from the view. `walk` is zeroed, or left by the last call: neighbours then share
 * a record of the log. Errors: ERR_NOT_FOUND if it is removed. */
static int message_at(struct view *view, struct log_walk *walk, uint32_t topic_id,
                      uint64_t position, struct message *ret_message, struct error *error)
{
    struct log_pair pair = {};
    int rc;
    if (walk->run.count > 0 && log_run_pair(&walk->run, 0).position <= position && !walk->ended) {
        rc = log_walk_skip(walk, position, error);
    } else {
        log_walk_close(walk);
        rc = log_walk_open(&view->transaction, topic_id, position, walk, error);
    }
    if (rc == 0)
        rc = log_walk_next(walk, &pair, error);
    if (rc == ERR_END || (rc == 0 && pair.position != position))
        return ERR_NOT_FOUND;
    return rc == 0 ? view_message_to_deliver(view, pair.id, NULL, ret_message, error) : rc;
}

static int add(struct page *page, uint64_t position, enum url_wait wait, struct error *error)
{
    struct message message;
    page->looks++;
    int rc =
        message_at(page->view, &page->walk, page->publisher.topic_id, position, &message, error);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    page->bytes += message.payload.length;
    page->messages[page->count++] = (struct url_message){
        .position = position,
        .url = document_hash(&page->publisher.options, page->deletions, &message),
        .wait = wait,
        .has_key = message.key.length > 0};
    return 0;
}

static enum url_wait wait_of(const struct delivery_row *row)
{
    if (row->due_ms == DUE_BEHIND)
        return URL_HELD;
    if (row->behind != 0)
        return URL_DEFERRED;
    return row->history.count > 0 && row->holds == 0 ? URL_FAILED : URL_HELD;
}

static int add_retries(struct page *page, struct url_cursor *at, struct error *error)
{
    struct transaction *transaction = &page->view->transaction;
    struct cursor cursor = {};
    uint32_t id = page->publisher.id;
    int rc = view_state_open(page->view, id, DELIVERY_RETRYING, at->from, &cursor, error);
    while (rc == 0 && !is_full(page)) {
        struct delivery_row row;
        uint64_t position;
        rc = view_state_position(&cursor, id, DELIVERY_RETRYING, &position, error);
        if (rc != 0)
            break;
        at->from = position + 1;
        rc = delivery_row_get(transaction, id, position, &row, error);
        /* A retry whose row is lost is never sent, so it must hold up no other. */
        if (rc == 0)
            rc = add(page, position, wait_of(&row), error);
        else if (record_is_lost(transaction, rc))
            rc = 0;
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    if (rc == ERR_END)
        *at = (struct url_cursor){.key = 1, .is_done = page->progress.parked == 0};
    return rc == ERR_END ? 0 : rc;
}

/* Adds the parked messages of the next key that is blocked. */
static int add_parked(struct page *page, struct url_cursor *at, struct error *error)
{
    const struct publisher *publisher = &page->publisher;
    struct arena scratch = {};
    struct blocked_key *found, blocked = {};
    uint32_t count = 0;
    int rc =
        query_blocked(page->view, publisher->id, at->key - 1, 1, &scratch, &found, &count, error);
    if (rc == 0 && count > 0)
        blocked = *found;
    arena_close(&scratch);
    at->is_done = count == 0;
    if (blocked.key != at->key || at->from < blocked.first_parked)
        at->from = blocked.first_parked;
    at->key = blocked.key;
    page->looks++;
    while (rc == 0 && blocked.parked > 0) {
        uint64_t position;
        if (is_full(page))
            return 0;
        rc = parked_next(&page->view->transaction, &page->progress, publisher->topic_id,
                         publisher->id, at->key, at->from, &position, error);
        if (rc == 0) {
            at->from = position + 1;
            rc = add(page, position, URL_HELD, error);
        }
    }
    at->is_done |= ++at->key == 0;
    at->from = 0;
    return rc == ERR_END || rc == ERR_NOT_FOUND ? 0 : rc;
}

int query_urls(struct view *view, uint32_t publisher_id, struct url_cursor *cursor,
               struct arena *arena, struct url_message **ret_messages, uint32_t *ret_count,
               struct error *error)
{
    struct page page = {.view = view};
    int rc = view_publisher_sealed(view, publisher_id, arena, &page.publisher, error);
    if (rc == 0)
        rc = view_progress(view, publisher_id, &page.progress, error);
    cursor->is_done = rc == 0 && page.progress.retrying + page.progress.parked == 0;
    if (rc == 0 && !cursor->is_done) {
        page.messages = arena_take(arena, PAGE_MESSAGES * sizeof *page.messages);
        page.deletions = filter_of_stored(page.publisher.options.delete_when);
    }
    while (rc == 0 && !cursor->is_done && !is_full(&page))
        rc =
            cursor->key == 0 ? add_retries(&page, cursor, error) : add_parked(&page, cursor, error);
    filter_unref(page.deletions);
    log_walk_close(&page.walk);
    progress_close(&page.progress);
    *ret_messages = page.messages;
    *ret_count = page.count;
    return rc;
}

static int is_gone(struct view *view, const struct publisher *publisher, struct progress *progress,
                   uint64_t position, bool *ret_gone, struct error *error)
{
    struct delivery_row row;
    struct message message;
    struct log_walk walk = {};
    bool parked = false;
    *ret_gone = false;
    if (position >= progress->next || progress_find_open(progress, position) != NULL)
        return 0;
    int rc = delivery_row_get(&view->transaction, publisher->id, position, &row, error);
    if (rc != ERR_NOT_FOUND) {
        *ret_gone = rc != 0 || row.state != DELIVERY_RETRYING;
        return record_is_lost(&view->transaction, rc) ? 0 : rc;
    }
    if (progress->parked > 0)
        rc = message_at(view, &walk, publisher->topic_id, position, &message, error);
    log_walk_close(&walk);
    if (rc == 0)
        rc = parked_is(&view->transaction, progress, publisher->id, key_hash(message.key), position,
                       &parked, error);
    *ret_gone = !parked;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int query_urls_gone(struct view *view, uint32_t publisher_id, const uint64_t *positions,
                    uint32_t count, struct arena *arena, bool **ret_gone, struct error *error)
{
    struct publisher publisher;
    struct progress progress = {};
    *ret_gone = arena_take(arena, count * sizeof **ret_gone);
    int rc = view_publisher_sealed(view, publisher_id, arena, &publisher, error);
    if (rc == 0)
        rc = view_progress(view, publisher_id, &progress, error);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = is_gone(view, &publisher, &progress, positions[i], &(*ret_gone)[i], error);
    progress_close(&progress);
    return rc;
}
