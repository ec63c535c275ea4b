/* What is stamped while the log's clock is held does not age by the leap that follows. */
#include "tests/unit/storage/fixture.h"

#include "storage/model/feature_level.h"
#include "storage/query/catalog.h"

#define DAY_MS (UINT64_C(24) * 3600 * 1000)
static const uint64_t begin_ms = 20000 * DAY_MS;

static struct fixture fixture;
static struct encoder entry;
static struct catalog *catalog;

/* The catalog follows, as it does on the loop. */
static struct command_result tell(bool held)
{
    struct applied applied;
    if (held)
        command_flag(&entry, 0, COMMAND_HELD);
    struct slice rest = arena_copy(&fixture.arena, encoder_slice(&entry));
    struct command_result result = fixture_apply_one(&fixture, &entry);
    assert_true(applied_next(&rest, &result, &fixture.arena, &applied));
    catalog_apply(catalog, &applied);
    return result;
}

static int publish(uint64_t time_ms, const char *key, bool held)
{
    struct idempotency request = fixture_request(key, "body");
    encode_messages_once(&entry, time_ms, &request, 1, 1, "1");
    return tell(held).code;
}

static void tell_time(uint64_t time_ms)
{
    command_end(&entry, command_begin(&entry, COMMAND_CLOCK, time_ms));
    assert_int_equal(tell(false).code, 0);
}

/* Removes what is a week old. */
static uint32_t expire(uint64_t time_ms)
{
    const struct command_expire command = {
        .topic_id = 1, .upto = UINT64_MAX, .cutoff_ms = time_ms - 7 * DAY_MS};
    command_expire_encode(&entry, time_ms, &command);
    return tell(false).count;
}

static int set_up(void **state)
{
    const struct command_level level = {.level = FEATURE_LEVEL_KNOWN, .version = slice_text("0")};
    const struct topic_options topic = fixture_topic("t");
    (void)state;
    fixture_open_at(&fixture, FEATURE_LEVEL_FIRST);
    catalog = catalog_new();
    command_level_encode(&entry, begin_ms, &level);
    tell(false);
    command_topic_create_encode(&entry, begin_ms, &topic);
    tell(false);
    assert_int_equal(publish(begin_ms, "before", false), 0);
    assert_int_equal(publish(begin_ms + 1, "held", true), 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    catalog_free(catalog);
    fixture_close(&fixture);
    encoder_close(&entry);
    return 0;
}

static void test_ages_count_from_the_end_of_the_leap(void **state)
{
    uint64_t end_ms = begin_ms + 40 * DAY_MS;
    (void)state;
    fixture_commit(&fixture);
    fixture_reopen(&fixture);
    tell_time(end_ms);
    const struct clock_leaps *leaps = &catalog_identity(catalog)->leaps;
    assert_int_equal(clock_leaps_correct(leaps, begin_ms), begin_ms);
    assert_int_equal(clock_leaps_correct(leaps, begin_ms + 1), end_ms);
    assert_int_equal(expire(end_ms), 1);
    assert_int_equal(publish(end_ms + DAY_MS - 1, "held", false), ERR_EXISTS);
    assert_int_equal(publish(end_ms + DAY_MS, "held", false), 0);
    assert_int_equal(expire(end_ms + 7 * DAY_MS - 1), 0);
    assert_int_equal(expire(end_ms + 7 * DAY_MS), 1);
}

static void test_a_second_leap_does_not_undo_the_first(void **state)
{
    uint64_t end_ms = begin_ms + 40 * DAY_MS;
    (void)state;
    tell_time(end_ms);
    assert_int_equal(publish(end_ms + 1, "again", true), 0);
    assert_int_equal(expire(end_ms + 2 * DAY_MS), 1);
    assert_int_equal(expire(end_ms + 7 * DAY_MS), 1);
    assert_int_equal(expire(end_ms + 9 * DAY_MS), 1);
}

static void test_a_clock_that_comes_back_leaves_no_leap(void **state)
{
    (void)state;
    tell_time(begin_ms + 2000);
    assert_int_equal(expire(begin_ms + 7 * DAY_MS + 1), 2);
}

/* One process runs through all jumps, and sometimes the store is opened again during a hold. */
static void test_what_a_process_has_stamped_ages_by_the_time_that_has_passed(void **state)
{
    enum { JUMPS = 20 };
    uint64_t random = random_seed(56);
    uint64_t started_ms = begin_ms + 2;
    uint64_t now_ms = started_ms;
    uint64_t passed_ms = 0;
    uint64_t stamps_ms[JUMPS], real_ms[JUMPS];
    const struct clock_leaps *leaps = &catalog_identity(catalog)->leaps;
    (void)state;
    assert_int_equal(publish(now_ms, "first", false), 0);
    for (int i = 0; i < JUMPS; i++) {
        uint64_t step_ms = 1 + random_number(&random) % (DAY_MS / JUMPS - 1);
        stamps_ms[i] = now_ms;
        real_ms[i] = passed_ms;
        now_ms += step_ms;
        passed_ms += step_ms;
        command_clock_encode(&entry, now_ms, started_ms);
        tell(true);
        if (random_number(&random) % 4 == 0) {
            fixture_commit(&fixture);
            fixture_reopen(&fixture);
        }
        if (i == 0 || random_number(&random) % 3 != 0) /* Otherwise the clock comes back. */
            now_ms += 7 * DAY_MS + random_number(&random) % DAY_MS;
        tell_time(now_ms);
        for (int j = 0; j <= i; j++)
            assert_int_equal(now_ms - clock_leaps_correct(leaps, stamps_ms[j]),
                             passed_ms - real_ms[j]);
        assert_int_equal(publish(now_ms, "first", false), ERR_EXISTS);
    }
    assert_int_equal(expire(now_ms - passed_ms + 7 * DAY_MS - 1), 2); /* From before the start. */
    assert_int_equal(expire(now_ms - passed_ms + 7 * DAY_MS), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            test_what_a_process_has_stamped_ages_by_the_time_that_has_passed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_ages_count_from_the_end_of_the_leap, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_second_leap_does_not_undo_the_first, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_clock_that_comes_back_leaves_no_leap, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
