/* Lists of publishers by filter and order, with totals.
 *
 * Walks the rows of all publishers and keeps no more of each than its place in
 * the list; only those on the page are read in full. */
#include "storage/query.h"

#include "storage/model/command.h"
#include "storage/schema.h"
#include "storage/view.h"

#include <ctype.h>
#include <stdlib.h>

struct known_topic {
    uint32_t id;
    bool selected;
    bool named; /* Its name has the text that is searched for. */
    uint64_t messages;
};
struct listing {
    struct view *view;
    const struct publisher_query *query;
    struct known_topic *topics; /* Ascending by id. */
    uint32_t topic_count;
    struct publisher_cursor *found; /* Those behind the cursor. */
    uint32_t found_count;
    struct publisher_totals totals;
};

/* ---- Filters ---- */

static bool text_has(struct slice text, struct slice part)
{
    for (size_t from = 0; from + part.length <= text.length; from++) {
        size_t i = 0;
        while (i < part.length &&
               tolower(text.data[from + i]) == tolower(part.data[i]))
            i++;
        if (i == part.length)
            return true;
    }
    return false;
}

static int compare_ids(const void *a, const void *b)
{
    const uint32_t *left = a;
    const uint32_t *right = b;
    return (*left > *right) - (*left < *right);
}

/* Decides about the topic once, for all of its publishers. */
static int add_topic(struct listing *listing, const struct cursor *cursor,
                     struct error *error)
{
    const struct publisher_query *query = listing->query;
    struct known_topic *topic = &listing->topics[listing->topic_count++];
    struct topic_row row;
    struct topic_options options;
    int rc = topic_row_decode(cursor->content, &row);
    if (rc == 0)
        rc = topic_options_decode(row.options, &options);
    if (rc != 0 || cursor->key.length != 4)
        return record_error(error, rc != 0 ? rc : ERR_CORRUPT, DATABASE_TOPIC,
                            cursor->key);
    *topic = (struct known_topic){
        .id = get_key_u32(cursor->key.data),
        .selected = (query->reach.length == 0 ||
                     text_list_has(query->reach, options.name)) &&
                    (query->topic.length == 0 ||
                     slice_equal(query->topic, options.name)),
        .named = text_has(options.name, query->text),
        .messages = row.messages,
    };
    return 0;
}

static bool is_selected(const struct publisher_query *query,
                        const struct publisher_view *view)
{
    if (query->conditions == 0)
        return true;
    bool limited =
        query->limited_count > 0 &&
        bsearch(&view->publisher.id, query->limited, query->limited_count,
                sizeof *query->limited, compare_ids) != NULL;
    return (query->conditions &
            1u << publisher_condition(view, limited, query->now_ms)) != 0;
}

/* ---- The walk ---- */

static int compare_places(const void *a, const void *b)
{
    const struct publisher_cursor *left = a;
    const struct publisher_cursor *right = b;
    if (left->rank != right->rank)
        return left->rank > right->rank ? 1 : -1;
    return compare_ids(&left->id, &right->id);
}

static int find_rank(struct listing *listing, const struct publisher *publisher,
                     const struct hot *hot, uint64_t backlog, uint64_t *ret,
                     struct error *error)
{
    int rc = 0;
    switch (listing->query->order) {
    case PUBLISHER_BY_ID:
        *ret = 0;
        break;
    case PUBLISHER_BY_AGE:
        if (backlog > 0)
            rc = view_oldest(listing->view, publisher->id, publisher->topic_id,
                             hot, ret, error);
        if (*ret == 0)
            *ret = UINT64_MAX;
        break;
    case PUBLISHER_BY_BACKLOG:
        *ret = UINT64_MAX - backlog;
        break;
    case PUBLISHER_BY_DEAD:
        *ret = UINT64_MAX - hot->dead - hot->ambiguous;
        break;
    }
    return rc;
}

static int add_found(struct listing *listing, const struct publisher *publisher,
                     const struct hot *hot, uint64_t backlog,
                     struct error *error)
{
    struct publisher_cursor place = {.id = publisher->id};
    listing->totals.publishers++;
    listing->totals.backlog += backlog;
    listing->totals.dead += hot->dead;
    listing->totals.ambiguous += hot->ambiguous;
    int rc = find_rank(listing, publisher, hot, backlog, &place.rank, error);
    if (rc == 0 && compare_places(&place, &listing->query->after) > 0)
        listing->found[listing->found_count++] = place;
    return rc;
}

static int add_publisher(struct listing *listing, const struct cursor *cursor,
                         struct error *error)
{
    const struct publisher_query *query = listing->query;
    struct publisher_row row;
    struct hot hot;
    int rc = publisher_row_decode(cursor->content, &row);
    if (rc != 0 || cursor->key.length != 4)
        return record_error(error, rc != 0 ? rc : ERR_CORRUPT,
                            DATABASE_PUBLISHER, cursor->key);
    const struct known_topic *topic =
        bsearch(&row.topic_id, listing->topics, listing->topic_count,
                sizeof *listing->topics, compare_ids);
    struct publisher_view view = {
        .publisher = {.id = get_key_u32(cursor->key.data),
                      .topic_id = row.topic_id,
                      .paused = row.paused}};
    if (topic == NULL)
        return error_set(error, ERR_CORRUPT, "topic %u is missing",
                         row.topic_id);
    if (!topic->selected ||
        !(topic->named || text_has(row.options.target, query->text) ||
          text_has(row.options.description, query->text)))
        return 0;
    rc = view_hot(listing->view, view.publisher.id, &hot, error);
    if (rc != 0)
        return rc;
    view.circuit = hot.circuit;
    view.throttled_until_ms = hot.throttled_until_ms;
    if (is_selected(query, &view))
        rc = add_found(listing, &view.publisher, &hot,
                       hot_backlog(&hot, topic->messages), error);
    hot_close(&hot);
    return rc;
}

static int walk(struct listing *listing, enum database database,
                int (*add)(struct listing *listing, const struct cursor *cursor,
                           struct error *error),
                struct error *error)
{
    struct cursor cursor = {0};
    int rc = cursor_open(&listing->view->transaction, database, &cursor, error);
    if (rc == 0)
        rc = cursor_seek(&cursor, slice_of("", 0), error);
    while (rc == 0) {
        rc = add(listing, &cursor, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

/* ---- The page ---- */

static int fill_page(struct listing *listing, struct arena *arena,
                     struct publisher_page *page, struct error *error)
{
    uint32_t limit = listing->query->limit;
    size_t begun = arena->total;
    uint32_t count = 0;
    int rc = 0;
    if (listing->query->order != PUBLISHER_BY_ID)
        qsort(listing->found, listing->found_count, sizeof *listing->found,
              compare_places);
    if (limit > listing->found_count)
        limit = listing->found_count;
    page->publishers = arena_take(arena, limit * sizeof *page->publishers);
    for (; rc == 0 && count < limit && arena->total - begun < BOUND_PAGE_BYTES;
         count++)
        rc = query_publisher(listing->view, listing->found[count].id, arena,
                             &page->publishers[count], error);
    page->count = count;
    page->totals = listing->totals;
    page->next = count > 0 && count < listing->found_count
                     ? listing->found[count - 1]
                     : (struct publisher_cursor){0};
    return rc;
}

int query_publisher_page(struct view *view, const struct publisher_query *query,
                         struct arena *arena, struct publisher_page *ret_page,
                         struct error *error)
{
    struct listing listing = {.view = view, .query = query};
    uint64_t topics = 0;
    uint64_t publishers = 0;
    int rc = record_count(&view->transaction, DATABASE_TOPIC, &topics, error);
    if (rc == 0)
        rc = record_count(&view->transaction, DATABASE_PUBLISHER, &publishers,
                          error);
    listing.topics = arena_take(arena, topics * sizeof *listing.topics);
    listing.found = arena_take(arena, publishers * sizeof *listing.found);
    if (rc == 0)
        rc = walk(&listing, DATABASE_TOPIC, add_topic, error);
    if (rc == 0)
        rc = walk(&listing, DATABASE_PUBLISHER, add_publisher, error);
    return rc == 0 ? fill_page(&listing, arena, ret_page, error) : rc;
}
