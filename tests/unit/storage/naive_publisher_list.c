/* Lists of publishers, compared with the naive model's. */
#include "naive_compare.h"

struct expected {
    struct publisher_cursor places[NAIVE_PUBLISHERS];
    uint32_t count;
    struct publisher_totals totals;
};

static bool fits(const struct naive *naive, const struct publisher_query *query, uint32_t id)
{
    const struct naive_publisher *publisher = &naive->publishers[id];
    const char *topic = naive->topics[publisher->topic_id].name;
    enum publisher_condition condition =
        publisher->paused                               ? PUBLISHER_PAUSED
        : publisher->circuit == CIRCUIT_OPEN            ? PUBLISHER_CIRCUIT_OPEN
        : publisher->throttled_until_ms > query->now_ms ? PUBLISHER_THROTTLED
                                                        : PUBLISHER_ACTIVE;
    return publisher->exists && (query->conditions == 0 || (query->conditions >> condition & 1)) &&
           (query->topic.length == 0 || slice_is(query->topic, topic)) &&
           (query->reach.length == 0 || text_list_has(query->reach, slice_text(topic)));
}

static bool is_behind(struct publisher_cursor a, struct publisher_cursor b)
{
    return a.rank > b.rank || (a.rank == b.rank && a.id > b.id);
}

/* Inserts each where it belongs. */
static void expect(const struct naive *naive, const struct publisher_query *query,
                   struct expected *expected)
{
    for (uint32_t id = 1; id <= naive->publisher_count; id++) {
        if (!fits(naive, query, id))
            continue;
        struct publisher_cursor place = {.id = id};
        uint64_t oldest_ms = naive_oldest(naive, id);
        uint64_t undecided =
            naive_count(naive, id, NAIVE_DEAD) + naive_count(naive, id, NAIVE_AMBIGUOUS);
        uint64_t backlog =
            naive_count(naive, id, NAIVE_UNSEEN) + naive_count(naive, id, NAIVE_OPEN) +
            naive_count(naive, id, NAIVE_WAITING) + naive_count(naive, id, NAIVE_PARKED);
        if (query->order == PUBLISHER_BY_BACKLOG)
            place.rank = UINT64_MAX - backlog;
        if (query->order == PUBLISHER_BY_AGE)
            place.rank = oldest_ms == 0 ? UINT64_MAX : oldest_ms;
        if (query->order == PUBLISHER_BY_DEAD)
            place.rank = UINT64_MAX - undecided;
        uint32_t at = expected->count++;
        for (; at > 0 && is_behind(expected->places[at - 1], place); at--)
            expected->places[at] = expected->places[at - 1];
        expected->places[at] = place;
        expected->totals.publishers++;
        expected->totals.backlog += backlog;
        expected->totals.dead += naive_count(naive, id, NAIVE_DEAD);
        expected->totals.ambiguous += naive_count(naive, id, NAIVE_AMBIGUOUS);
    }
}

static struct publisher_query random_query(const struct naive *naive, struct arena *arena,
                                           uint64_t *random)
{
    static const enum publisher_order orders[] = {PUBLISHER_BY_ID, PUBLISHER_BY_AGE,
                                                  PUBLISHER_BY_BACKLOG, PUBLISHER_BY_DEAD};
    struct publisher_query query = {.order = orders[random_below(random, 4)],
                                    .now_ms = naive->clock_ms,
                                    .limit = 1 + random_below(random, 5)};
    uint32_t topic = 1 + random_below(random, naive->topic_count + 1);
    if (topic <= naive->topic_count && naive->topics[topic].exists && random_below(random, 3) == 0)
        query.topic = slice_text(naive->topics[topic].name);
    if (random_below(random, 2) == 0)
        query.conditions = random_below(random, 16);
    /* A name may be there twice, and its topic may be gone. */
    struct encoder reach = {0};
    while (naive->topic_count > 0 && random_below(random, 3) == 0) {
        topic = 1 + random_below(random, naive->topic_count);
        text_list_add(&reach, slice_text(naive->topics[topic].name));
    }
    query.reach = arena_copy(arena, encoder_slice(&reach));
    encoder_close(&reach);
    return query;
}

bool naive_publisher_list_equal(const struct comparison *c, uint64_t *random)
{
    struct publisher_query query = random_query(c->naive, c->arena, random);
    struct expected expected = {0};
    uint32_t seen = 0;
    expect(c->naive, &query, &expected);
    do {
        struct error error = {0};
        struct publisher_page page;
        int rc = query_publisher_page(c->view, &query, c->arena, &page, &error);
        expect_ok(rc, &error);
        SAME("listed in all", 0, 0, page.totals.publishers, expected.totals.publishers);
        SAME("listed backlog", 0, 0, page.totals.backlog, expected.totals.backlog);
        SAME("listed dead", 0, 0, page.totals.dead, expected.totals.dead);
        SAME("listed ambiguous", 0, 0, page.totals.ambiguous, expected.totals.ambiguous);
        for (uint32_t i = 0; i < page.count; i++, seen++) {
            SAME("list length", 0, 0, seen < expected.count, true);
            SAME("listed", page.publishers[i].publisher.id, 0, page.publishers[i].publisher.id,
                 expected.places[seen].id);
        }
        query.after = page.next;
    } while (query.after.id != 0);
    SAME("list end", 0, 0, seen, expected.count);
    return true;
}
