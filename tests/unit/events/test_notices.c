/* Which notices follow from which events, and which node publishes them. */
#include "base/memory.h"
#include "src/events/notices.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { ORDERS = 1, EVENTS = 2, SHOP = 7, PAGER = 8, MISSING_MS = 30000, MINUTE_MS = 60000 };
static const uint64_t DAY_MS = 86400000;

static struct catalog *catalog;
static struct notices *notices;
static struct encoder entry;
static struct backend_status status;
static uint64_t now_ms;

static void apply(uint64_t id, uint32_t count)
{
    struct command_result result = {.id = id, .count = count};
    struct slice rest = encoder_slice(&entry);
    struct arena arena = {0};
    struct applied applied;
    assert_true(applied_next(&rest, &result, &arena, &applied));
    notices_apply(notices, &applied);
    catalog_apply(catalog, &applied);
    arena_close(&arena);
    entry.length = 0;
}

static void create(const char *topic, uint32_t topic_id, uint32_t publisher_id)
{
    command_topic_create_encode(
        &entry, now_ms,
        &(struct topic_options){.name = slice_text(topic), .origin_host = slice_text("h")});
    apply(topic_id, 0);
    command_publisher_create_encode(
        &entry, now_ms,
        &(struct command_publisher_create){
            .topic_id = topic_id,
            .options = {.target = slice_text("http://h/"), .type = PUBLISHER_HTTP}});
    apply(publisher_id, 0);
}

static void set_paused(uint32_t publisher_id, bool paused)
{
    command_pause_encode(&entry, ++now_ms,
                         &(struct command_pause){.publisher_id = publisher_id,
                                                 .paused = paused,
                                                 .reason = slice_text(paused ? "x" : "")});
    apply(0, 0);
}

static void fail_for_good(uint32_t publisher_id)
{
    const struct outcome dead = {
        .position = 1,
        .state = DELIVERY_DEAD,
        .attempt = {.number = 1, .class = ATTEMPT_TIMEOUT, .started_ms = now_ms}};
    command_outcomes_encode(
        &entry, now_ms,
        &(struct command_outcomes){.publisher_id = publisher_id, .count = 1, .outcomes = &dead});
    apply(0, 0);
}

/* Lets time pass, and compares the keys and types of what is published then. */
static void expect(uint64_t after_ms, const char *wanted)
{
    struct encoder seen = {0};
    const struct notice *notice;
    now_ms += after_ms;
    notices_tick(notices, &status, now_ms);
    for (; (notice = notices_next(notices)) != NULL; notices_advance(notices)) {
        struct slice attributes = notice->message.attributes, name, type;
        assert_int_equal(attribute_next(&attributes, &name, &type), 0);
        encoder_print(&seen, "%.*s %.*s;", (int)notice->message.key.length,
                      notice->message.key.data, (int)type.length, type.data);
    }
    encoder_u8(&seen, 0);
    assert_string_equal((const char *)seen.data, wanted);
    encoder_close(&seen);
}

static void set_leader(uint32_t leader_id)
{
    status.leader_id = leader_id;
    status.leader = leader_id == 1;
    status.term++;
}

static int set_up(void **state)
{
    (void)state;
    now_ms = 1000 * DAY_MS;
    catalog = catalog_new();
    notices = notices_new(catalog, NULL, MISSING_MS);
    status = (struct backend_status){
        .members = {{.id = 1, .state = "leader"}, {.id = 2, .state = "follower"}},
        .member_count = 2};
    set_leader(1);
    create("orders", ORDERS, SHOP);
    set_paused(SHOP, true); /* The topic does not exist yet, so this makes no notice. */
    set_paused(SHOP, false);
    create(NOTICES_TOPIC, EVENTS, PAGER);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    notices_free(notices);
    catalog_free(catalog);
    encoder_close(&entry);
    return 0;
}

static void test_only_changes_are_reported(void **state)
{
    (void)state;
    set_paused(SHOP, false);
    set_paused(SHOP, true);
    set_paused(SHOP, true);
    set_paused(SHOP, false);
    expect(0, "publisher-7 publisher.paused;publisher-7 publisher.resumed;");
    expect(1000, "");
}

static void test_trouble_with_notices_makes_none(void **state)
{
    (void)state;
    set_paused(PAGER, true);
    fail_for_good(PAGER);
    expect(0, "");
}

static void test_dead_letters_come_once_in_ten_minutes(void **state)
{
    (void)state;
    fail_for_good(SHOP);
    fail_for_good(SHOP);
    expect(9 * MINUTE_MS, "publisher-7 delivery.dead;");
    fail_for_good(SHOP);
    expect(MINUTE_MS, "");
    fail_for_good(SHOP);
    expect(0, "publisher-7 delivery.dead;");
}

static void test_the_next_leader_publishes_what_it_has_kept(void **state)
{
    (void)state;
    set_leader(2);
    set_paused(SHOP, true);
    expect(11 * MINUTE_MS, "");
    set_paused(SHOP, false);
    set_leader(0);
    expect(60 * MINUTE_MS, "");
    set_leader(1);
    expect(0, "publisher-7 publisher.resumed;");
}

static void test_the_queue_keeps_the_newest(void **state)
{
    (void)state;
    unsigned count = 0;
    for (unsigned i = 0; i < BOUND_NOTICES + 3; i++)
        set_paused(SHOP, i % 2 == 0);
    notices_tick(notices, &status, now_ms);
    assert_non_null(
        memmem(notices_next(notices)->name.data, notices_next(notices)->name.length, "resumed", 7));
    for (; notices_next(notices) != NULL; notices_advance(notices))
        count++;
    assert_int_equal(count, BOUND_NOTICES);
}

static void test_a_restart_is_no_missing_member(void **state)
{
    (void)state;
    status.members[1].state = "unreachable";
    expect(0, "");
    expect(MISSING_MS - 1, "");
    status.members[1].state = "follower";
    expect(1, "");
    status.members[1].state = "unreachable";
    expect(0, "");
    expect(MISSING_MS, "node-2 member.missing;");
    expect(60 * MINUTE_MS, "");
    status.members[1].state = "follower";
    expect(0, "node-2 member.back;");
}

static void test_certificates_and_disks_of_members(void **state)
{
    (void)state;
    status.members[1].cluster_certificate_expires_s = (now_ms + 8 * DAY_MS) / 1000;
    expect(0, "");
    status.members[0].disk_low = true;
    expect(DAY_MS, "node-1 disk.low;node-2 certificate.expiring;");
    expect(1000, "");
}

static void test_an_absent_receiver_is_reported_once_when_messages_wait(void **state)
{
    struct publisher_view view = {
        .publisher = {.id = SHOP, .options.target = slice_text("pull://shop/")}};
    const struct publisher_activity activity = {.known = true, .absent_ms = now_ms};
    (void)state;
    for (int minute = 0; minute <= 8; minute++, now_ms += MINUTE_MS) {
        if (minute == 1)
            view.counts = (struct publisher_counts){.backlog = 1, .oldest_undelivered_ms = now_ms};
        notices_backlog(notices, &view, &activity, now_ms);
        expect(0, minute == 6 ? "publisher-7 receiver.absent;" : "");
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_changes_are_reported),
        TEST(test_trouble_with_notices_makes_none),
        TEST(test_dead_letters_come_once_in_ten_minutes),
        TEST(test_the_next_leader_publishes_what_it_has_kept),
        TEST(test_the_queue_keeps_the_newest),
        TEST(test_a_restart_is_no_missing_member),
        TEST(test_certificates_and_disks_of_members),
        TEST(test_an_absent_receiver_is_reported_once_when_messages_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
