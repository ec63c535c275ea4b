/* "New messages" events: when they are due and what they cover. */
#include "src/events/message_events.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct message_events events;

/* Compares the events that are due with "topic: count first-last" lines. */
static void expect(uint64_t now_ms, const char *wanted)
{
    char seen[1024] = "";
    struct message_event event;
    while (message_events_next(&events, now_ms, &event)) {
        size_t length = strlen(seen);
        snprintf(seen + length, sizeof seen - length, "%u: %llu %llu-%llu\n", event.topic_id,
                 (unsigned long long)event.count, (unsigned long long)event.first_id,
                 (unsigned long long)event.last_id);
    }
    assert_string_equal(seen, wanted);
}

static uint32_t count_events(uint64_t now_ms)
{
    struct message_event event;
    uint32_t count = 0;
    while (message_events_next(&events, now_ms, &event))
        count++;
    return count;
}

static int open_events(void **state)
{
    (void)state;
    message_events_init(&events);
    return 0;
}

static int close_events(void **state)
{
    (void)state;
    message_events_close(&events);
    return 0;
}

static void test_first_message_at_once(void **state)
{
    (void)state;
    assert_int_equal(message_events_wait_ms(&events, 1000), 0);
    message_events_add(&events, 7, 42, 1);
    expect(1000, "7: 1 42-42\n");
    assert_int_equal(message_events_wait_ms(&events, 1000), MESSAGE_EVENTS_REST_MS);
    /* After a rest without messages the topic starts fresh. */
    expect(1000 + MESSAGE_EVENTS_REST_MS, "");
    assert_int_equal(message_events_wait_ms(&events, 1300), 0);
    message_events_add(&events, 7, 43, 1);
    expect(1300, "7: 1 43-43\n");
}

static void test_many_messages_in_one_event(void **state)
{
    (void)state;
    message_events_add(&events, 7, 1, 3);
    message_events_add(&events, 7, 4, 1);
    expect(1000, "7: 4 1-4\n");
    message_events_add(&events, 7, 5, 10);
    message_events_add(&events, 8, 15, 1); /* Does not wait for 7. */
    message_events_add(&events, 7, 16, 1);
    expect(1100, "8: 1 15-15\n");
    assert_int_equal(message_events_wait_ms(&events, 1100), 150);
    expect(1249, "");
    expect(1250, "7: 11 5-16\n");
    message_events_add(&events, 7, 17, 1);
    expect(1499, "");
    expect(1500, "7: 1 17-17\n");
}

/* With many topics each gets its event in turn, and none is lost. */
static void test_many_topics(void **state)
{
    (void)state;
    enum { TOPICS = 10 * MESSAGE_EVENTS_SPAN_MAX };
    for (uint32_t id = 1; id <= TOPICS; id++)
        message_events_add(&events, id, id, 1);
    uint64_t now_ms = 5000;
    uint32_t seen = 0;
    while (seen < TOPICS) {
        uint32_t now = count_events(now_ms);
        assert_int_equal(now, MESSAGE_EVENTS_SPAN_MAX);
        seen += now;
        uint64_t wait_ms = message_events_wait_ms(&events, now_ms);
        assert_int_equal(wait_ms, MESSAGE_EVENTS_SPAN_MS);
        now_ms += wait_ms;
    }
    assert_int_equal(count_events(now_ms + MESSAGE_EVENTS_REST_MS), 0);
    assert_int_equal(message_events_wait_ms(&events, now_ms + 300), 0);
}

/* A new topic does not starve behind many busy ones. */
static void test_busy_topics_do_not_hide_a_new_one(void **state)
{
    (void)state;
    enum { BUSY = 5 * MESSAGE_EVENTS_SPAN_MAX, NEW = BUSY + 1 };
    uint64_t told_ms[NEW + 1] = {0};
    struct message_event event;
    for (uint64_t now_ms = 5000; now_ms < 10000; now_ms += 10) {
        for (uint32_t id = 1; id <= BUSY; id++)
            message_events_add(&events, id, now_ms, 1);
        if (now_ms == 7000)
            message_events_add(&events, NEW, 1, 1);
        while (message_events_next(&events, now_ms, &event))
            told_ms[event.topic_id] = now_ms;
    }
    assert_in_range(told_ms[NEW], 7000, 7000 + MESSAGE_EVENTS_SPAN_MS);
    for (uint32_t id = 1; id <= BUSY; id++)
        assert_true(told_ms[id] >= 9000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_events, close_events)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_first_message_at_once),
        TEST(test_many_messages_in_one_event),
        TEST(test_many_topics),
        TEST(test_busy_topics_do_not_hide_a_new_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
