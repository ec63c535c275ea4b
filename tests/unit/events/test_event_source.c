/* Which events follow from which commands. */
#include "base/memory.h"
#include "src/events/event_source.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct catalog *catalog;
static struct event_source *source;
static struct encoder entry;
static char seen[4096];

static void on_event(void *context, const struct backend_event *event)
{
    static const char *const types[] = {"topic",    "publisher", "circuit", "dead",
                                        "messages", "erased",    "leader"};
    size_t length = strlen(seen);
    (void)context;
    if (event->type == EVENT_STATS)
        return;
    if (event->type == EVENT_MESSAGES) {
        snprintf(seen + length, sizeof seen - length, "%llu messages %.*s %llu-%llu\n",
                 (unsigned long long)event->count, (int)event->topic.length, event->topic.data,
                 (unsigned long long)event->first_id, (unsigned long long)event->last_id);
        return;
    }
    snprintf(seen + length, sizeof seen - length, "%s %u %.*s %s %llu/%llu term %llu\n",
             types[event->type], event->id, (int)event->topic.length, event->topic.data,
             event->action == NULL ? "" : event->action, (unsigned long long)event->dead,
             (unsigned long long)event->ambiguous, (unsigned long long)event->term);
}

/* Reports the command in `entry` as applied, in a node's order. */
static void apply(int code, uint64_t id, uint32_t count)
{
    struct command_result result = {.code = code, .id = id, .count = count};
    struct slice rest = encoder_slice(&entry);
    struct arena arena = {0};
    struct applied applied;
    assert_true(applied_next(&rest, &result, &arena, &applied));
    event_source_apply(source, &applied);
    catalog_apply(catalog, &applied);
    arena_close(&arena);
    entry.length = 0;
}

static void expect(const char *wanted)
{
    assert_string_equal(seen, wanted);
    seen[0] = '\0';
}

static void make_topic(int code)
{
    command_topic_create_encode(
        &entry, 1000,
        &(struct topic_options){.name = slice_text("orders"), .origin_host = slice_text("h")});
    apply(code, 1, 0);
}

static void make_publisher(void)
{
    command_publisher_create_encode(
        &entry, 1000,
        &(struct command_publisher_create){
            .topic_id = 1, .options = {.target = slice_text("http://h/"), .type = PUBLISHER_HTTP}});
    apply(0, 7, 0);
}

static int open_source(void **state)
{
    (void)state;
    catalog = catalog_new();
    source = event_source_new(catalog, 1000);
    event_source_attach(source, on_event, NULL);
    seen[0] = '\0';
    return 0;
}

static int close_source(void **state)
{
    (void)state;
    event_source_free(source);
    catalog_free(catalog);
    encoder_close(&entry);
    return 0;
}

static void test_topics_and_publishers(void **state)
{
    (void)state;
    make_topic(ERR_EXISTS);
    expect("");
    make_topic(0);
    expect("topic 1 orders created 0/0 term 0\n");
    make_publisher();
    expect("publisher 7 orders created 0/0 term 0\n");
    command_pause_encode(
        &entry, 1000,
        &(struct command_pause){.publisher_id = 7, .paused = true, .reason = slice_text("x")});
    apply(0, 0, 0);
    command_pause_encode(&entry, 1000, &(struct command_pause){.publisher_id = 7});
    apply(0, 0, 0);
    expect("publisher 7 orders paused 0/0 term 0\n"
           "publisher 7 orders resumed 0/0 term 0\n");
    /* Events of deletions still have the names. */
    command_id_encode(&entry, COMMAND_PUBLISHER_DELETE, 1000, 7);
    apply(0, 0, 0);
    command_topic_delete_encode(&entry, 1000, &(struct command_topic_delete){.topic_id = 1});
    apply(0, 0, 0);
    expect("publisher 7 orders deleted 0/0 term 0\n"
           "topic 1 orders deleted 0/0 term 0\n");
}

static void move_circuit(enum circuit_state circuit, uint64_t throttled_ms)
{
    command_circuit_encode(&entry, 1000,
                           &(struct command_circuit){.publisher_id = 7,
                                                     .circuit = {.state = circuit},
                                                     .throttled_until_ms = throttled_ms});
    apply(0, 0, 0);
}

static void test_circuits(void **state)
{
    (void)state;
    make_topic(0);
    make_publisher();
    seen[0] = '\0';
    move_circuit(CIRCUIT_OPEN, 0);
    move_circuit(CIRCUIT_RAMPING, 0);
    move_circuit(CIRCUIT_CLOSED, 0);
    move_circuit(CIRCUIT_CLOSED, 2000);
    expect("circuit 7 orders open 0/0 term 0\n"
           "circuit 7 orders ramping 0/0 term 0\n"
           "circuit 7 orders closed 0/0 term 0\n"
           "circuit 7 orders throttled 0/0 term 0\n");
}

static void settle(enum delivery_state first, enum delivery_state second)
{
    const struct outcome outcomes[] = {{.position = 1, .state = first, .attempt = {.number = 1}},
                                       {.position = 2, .state = second, .attempt = {.number = 1}}};
    command_outcomes_encode(
        &entry, 1000,
        &(struct command_outcomes){.publisher_id = 7, .count = 2, .outcomes = outcomes});
    apply(0, 0, 0);
}

static struct backend_point last_second(void)
{
    struct backend_stats stats = {0};
    event_source_read(source, (struct flow_id){0}, 1, &stats);
    return stats.parts[0].points[stats.parts[0].count - 1];
}

/* All dead letters of a publisher become one event a tick. */
static void test_dead_letters_once_a_tick(void **state)
{
    (void)state;
    make_topic(0);
    make_publisher();
    seen[0] = '\0';
    settle(DELIVERY_DELIVERED, DELIVERY_RETRYING);
    settle(DELIVERY_DEAD, DELIVERY_DEAD);
    settle(DELIVERY_DEAD, DELIVERY_AMBIGUOUS);
    expect("");
    event_source_tick(source, 2000, 4, 0, 0);
    expect("dead 7 orders  3/1 term 0\n");
    assert_int_equal(last_second().delivered, 1);
    assert_int_equal(last_second().failed, 5);
    assert_int_equal(last_second().dead, 4);
    assert_int_equal(last_second().backlog, 4);
    event_source_tick(source, 3000, 4, 0, 0);
    expect("");
}

static void publish(int code, uint64_t id, uint32_t count)
{
    size_t begun = command_messages_begin(&entry, 1000, count);
    for (uint32_t i = 0; i < count; i++)
        message_encode(&entry, &(struct message){.topic_id = 1});
    command_end(&entry, begun);
    apply(code, id, count);
}

static void test_message_events(void **state)
{
    (void)state;
    make_topic(0);
    seen[0] = '\0';
    publish(0, 42, 1);
    expect("");
    assert_int_equal(event_source_turn(source, 1000), MESSAGE_EVENTS_REST_MS);
    expect("1 messages orders 42-42\n");
    publish(0, 43, 2);
    publish(ERR_EXISTS, 42, 1); /* A repeated request publishes nothing. */
    publish(0, 45, 3);
    event_source_turn(source, 1000 + MESSAGE_EVENTS_REST_MS);
    expect("5 messages orders 43-47\n");
    /* A deleted topic has no more events. */
    publish(0, 48, 1);
    command_topic_delete_encode(&entry, 1000, &(struct command_topic_delete){.topic_id = 1});
    apply(0, 0, 0);
    seen[0] = '\0';
    event_source_turn(source, 1000 + 2 * MESSAGE_EVENTS_REST_MS);
    expect("");
}

static void test_leaders_and_counts(void **state)
{
    (void)state;
    event_source_tick(source, 1000, 0, 2, 5);
    expect("leader 2   0/0 term 5\n");
    event_source_tick(source, 2000, 0, 2, 5);
    expect("");
    event_source_tick(source, 3000, 0, 0, 6);
    expect("leader 0   0/0 term 6\n");
    publish(0, 1, 5);
    publish(ERR_EXISTS, 1, 5); /* A repeated request publishes nothing. */
    event_source_tick(source, 4000, 0, 0, 6);
    assert_int_equal(last_second().published, 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_source, close_source)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_topics_and_publishers),    TEST(test_circuits),
        TEST(test_dead_letters_once_a_tick), TEST(test_message_events),
        TEST(test_leaders_and_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
