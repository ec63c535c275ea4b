/* When an inbox counts as refusing, on a simulated clock. One node answers, and another judges by its
 * news. */
#include "http/server/inbox_watch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { HOUR = 3600, DAY = 24 * HOUR };

static struct topic topic;
static struct inbox_watch answering, judging;
static uint64_t now_ms;
static unsigned reports[TROUBLE_TOO_LARGE + 1];

static const struct topic *find(void *context, uint32_t id)
{
    (void)context;
    return id == topic.id ? &topic : NULL;
}

static void report(void *context, const struct topic *reported, enum inbox_trouble trouble)
{
    (void)context;
    assert_ptr_equal(reported, &topic);
    reports[trouble]++;
}

static int reset(void **state)
{
    (void)state;
    inbox_watch_close(&answering);
    inbox_watch_close(&judging);
    answering = judging = (struct inbox_watch){.find = find};
    topic = (struct topic){.id = 3, .options.inbox.kind = INBOX_GITHUB};
    now_ms = 1000;
    memset(reports, 0, sizeof reports);
    return 0;
}

static void pass(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        struct encoder news = {0};
        now_ms += 1000;
        inbox_watch_take_news(&answering, &news);
        inbox_watch_add_news(&judging, encoder_slice(&news), now_ms);
        inbox_watch_tick(&judging, now_ms, report, NULL);
        encoder_close(&news);
    }
}

/* Answers one request a second. */
static void answer(unsigned seconds, enum inbox_result result, bool resembles_sender)
{
    for (unsigned i = 0; i < seconds; i++) {
        inbox_watch_count(&answering, &topic, result, resembles_sender, now_ms);
        pass(1);
    }
}

static void test_refusals_are_a_trouble_whatever_is_taken_between_them(void **state)
{
    for (unsigned seed = 1; seed <= 50; seed++) {
        unsigned random = seed, gap = 1 + (unsigned)rand_r(&random) % 1000;
        reset(state);
        for (unsigned i = 0; i < 5; i++) {
            assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 0);
            answer((unsigned)rand_r(&random) % gap, i % 2 ? INBOX_STORED : INBOX_REPEATED, true);
            answer(1, INBOX_UNAUTHORIZED, true);
        }
        assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 1);
        answer(HOUR, INBOX_STORED, true);
        assert_null(
            inbox_watch_next_troubled(&judging, &(uint32_t){0}, now_ms, &(enum inbox_trouble){0}));
    }
}

static void test_strangers_count_only_after_a_day_without_a_webhook(void **state)
{
    reset(state);
    answer(100, INBOX_BAD_REQUEST, false);
    answer(100, INBOX_TOO_LARGE, false);
    answer(1, INBOX_STORED, true);
    answer(DAY, INBOX_UNAUTHORIZED, false);
    assert_int_equal(reports[TROUBLE_ONLY_REFUSES] + reports[TROUBLE_TOO_LARGE], 0);
    answer(15, INBOX_UNAUTHORIZED, false);
    assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 1);
}

static void test_reports_come_hourly_while_requests_are_refused(void **state)
{
    reset(state);
    answer(1, INBOX_TOO_LARGE, true);
    answer(3, INBOX_FULL, true);
    pass(DAY);
    assert_int_equal(reports[TROUBLE_TOO_LARGE], 1);
    assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 0);
    answer(HOUR + 100, INBOX_FULL, true);
    assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 2);
    pass(2 * DAY);
    assert_int_equal(reports[TROUBLE_ONLY_REFUSES], 3);
}

static void test_cut_news_and_deleted_topics_leave_nothing(void **state)
{
    struct encoder news = {0};
    reset(state);
    inbox_watch_count(&answering, &topic, INBOX_STORED, true, now_ms);
    inbox_watch_take_news(&answering, &news);
    for (size_t length = 0; length <= news.length; length++) {
        inbox_watch_add_news(&judging, slice_of(news.data, length), now_ms);
        assert_int_equal(judging.inboxes.count, length == news.length);
    }
    topic.id++;
    pass(1);
    inbox_watch_add_news(&judging, encoder_slice(&news), now_ms);
    assert_int_equal(judging.inboxes.count, 0);
    encoder_close(&news);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refusals_are_a_trouble_whatever_is_taken_between_them),
        cmocka_unit_test(test_strangers_count_only_after_a_day_without_a_webhook),
        cmocka_unit_test(test_reports_come_hourly_while_requests_are_refused),
        cmocka_unit_test(test_cut_news_and_deleted_topics_leave_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, reset);
}
