/* The points of single publishers and topics, beside those of everything. */
#include "src/events/flow_series.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SECONDS = 64, MINUTES = 16 };

/* A minute that has just begun. */
static const uint64_t start_ms = 28333333ull * 60000;
static const struct flow_id publisher = {.publisher_id = 7};
static const struct flow_id topic = {.topic_id = 7};

static struct time_series all;
static struct flow_series series;
static uint64_t now_ms;

static int open_series(void **state)
{
    (void)state;
    now_ms = start_ms;
    time_series_init(&all, start_ms);
    flow_series_init(&series, SECONDS, MINUTES);
    return 0;
}

static int close_series(void **state)
{
    (void)state;
    time_series_close(&all);
    flow_series_close(&series);
    return 0;
}

static void happen(struct flow_id id, uint64_t published, uint64_t delivered, uint64_t backlog)
{
    flow_series_add(&series, all.seconds.total,
                    &(struct flow){.publisher_id = id.publisher_id,
                                   .topic_id = id.topic_id,
                                   .published = published,
                                   .delivered = delivered,
                                   .duration_ms = 20 * delivered,
                                   .backlog = backlog});
}

static void tick(uint32_t seconds)
{
    for (uint32_t i = 0; i < seconds; i++) {
        uint64_t minute = all.minutes.total;
        time_series_tick(&all, now_ms += 1000, 0);
        if (all.minutes.total != minute)
            flow_series_end_minute(&series, minute);
    }
}

static struct backend_stats look_at(struct flow_id id, uint32_t step)
{
    struct backend_stats stats = {0};
    flow_series_read(&series, id, &all, step, &stats);
    assert_int_equal(stats.parts[1].count, 0);
    return stats;
}

static void expect_point(const struct backend_stats *stats, uint32_t index, uint64_t published,
                         uint64_t delivered, uint64_t backlog)
{
    assert_in_range(index, 0, stats->parts[0].count - 1);
    const struct backend_point *point = &stats->parts[0].points[index];
    assert_int_equal(point->published, published);
    assert_int_equal(point->delivered, delivered);
    assert_int_equal(point->backlog, backlog);
}

static void test_seconds_have_gaps(void **state)
{
    (void)state;
    tick(2);
    happen(publisher, 3, 1, 2);
    tick(1);
    happen(topic, 9, 0, 9);
    tick(2);
    happen(publisher, 0, 2, 0);
    tick(1);
    struct backend_stats stats = look_at(publisher, 1);
    assert_int_equal(stats.parts[0].count, 6);
    assert_int_equal(stats.since_ms, start_ms);
    assert_int_equal(stats.parts[0].points[2].at_ms, start_ms + 3000);
    expect_point(&stats, 1, 0, 0, 0);
    expect_point(&stats, 2, 3, 1, 2);
    expect_point(&stats, 3, 0, 0, 2);
    expect_point(&stats, 4, 0, 0, 2);
    expect_point(&stats, 5, 0, 2, 0);
    stats = look_at(topic, 1);
    expect_point(&stats, 3, 9, 0, 9);
    expect_point(&stats, 5, 0, 0, 9);
    stats = look_at((struct flow_id){.publisher_id = 8}, 1);
    assert_int_equal(stats.parts[0].count, 6);
    expect_point(&stats, 5, 0, 0, 0);
}

static void test_minutes(void **state)
{
    (void)state;
    happen(publisher, 1, 0, 1);
    tick(10);
    happen(publisher, 4, 2, 3);
    tick(50 + 60);
    happen(publisher, 0, 3, 0);
    tick(60);
    struct backend_stats stats = look_at(publisher, 60);
    assert_int_equal(stats.parts[0].count, 3);
    expect_point(&stats, 0, 5, 2, 3);
    expect_point(&stats, 1, 0, 0, 3);
    expect_point(&stats, 2, 0, 3, 0);
    assert_int_equal(stats.parts[0].points[0].at_ms, start_ms + 60000);
}

/* More than ten minutes: the point before the first one still tells what was waiting. */
static void test_older_than_the_points(void **state)
{
    (void)state;
    happen(publisher, 5, 0, 5);
    tick(TIME_SERIES_SECONDS + 50);
    struct backend_stats stats = look_at(publisher, 1);
    assert_int_equal(stats.parts[0].count, TIME_SERIES_SECONDS);
    expect_point(&stats, 0, 0, 0, 5);
    expect_point(&stats, TIME_SERIES_SECONDS - 1, 0, 0, 5);
}

/* When others have filled the ring, less is told, and nothing wrong. */
static void test_overwritten(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 20; i++) {
        happen(publisher, 1, 0, i + 1);
        for (uint32_t id = 100; id < 107; id++)
            happen((struct flow_id){.topic_id = id}, 1, 0, 0);
        tick(1);
    }
    /* Eight records a second: the last eight seconds are there. */
    struct backend_stats stats = look_at(publisher, 1);
    assert_int_equal(stats.parts[0].count, 8);
    assert_int_equal(stats.since_ms, start_ms + 12000);
    expect_point(&stats, 0, 1, 0, 13);
    expect_point(&stats, 7, 1, 0, 20);
    for (uint32_t i = 0; i < 10; i++) {
        for (uint32_t id = 100; id < 108; id++)
            happen((struct flow_id){.topic_id = id}, 1, 0, 0);
        tick(1);
    }
    stats = look_at(publisher, 1);
    assert_int_equal(stats.parts[0].count, 8);
    expect_point(&stats, 0, 0, 0, 20);
    expect_point(&stats, 7, 0, 0, 20);
}

static void expect_rates(uint64_t published_in_ten_seconds, double latency_ms)
{
    struct flow_rates rates = flow_series_rates(&series, publisher, &all);
    assert_true(rates.published_per_second * 10 == (double)published_in_ten_seconds);
    assert_true(rates.latency_ms == latency_ms);
}

static void test_rates(void **state)
{
    (void)state;
    expect_rates(0, -1);
    happen(publisher, 50, 10, 40);
    tick(1);
    expect_rates(50, 20);
    tick(8);
    happen(publisher, 7, 0, 0);
    tick(1);
    expect_rates(57, 20);
    tick(1);
    expect_rates(7, 20);
    tick(60);
    expect_rates(0, 20);
    tick(60);
    expect_rates(0, -1);
}

static void test_dropped(void **state)
{
    (void)state;
    happen(publisher, 5, 0, 5);
    happen(topic, 5, 0, 5);
    flow_series_drop(&series, publisher);
    flow_series_drop(&series, publisher);
    tick(60);
    struct backend_stats stats = look_at(publisher, 60);
    expect_point(&stats, 0, 0, 0, 0);
    stats = look_at(topic, 60);
    expect_point(&stats, 0, 5, 0, 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_series, close_series)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_seconds_have_gaps), TEST(test_minutes), TEST(test_older_than_the_points),
        TEST(test_overwritten),       TEST(test_rates),   TEST(test_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
