/* The laws of a full audit log: which rows stay, and what an erasure must read of it. */
#include "tests/unit/storage/fixture.h"

#include "storage/apply/audit_routine.h"
#include "storage/model/feature_level.h"

#include <stdlib.h>

enum { HOUR_MS = 3600 * 1000, ROWS_MAX = 4 * BOUND_AUDIT_ROWS, TOPICS = 20 };

static struct {
    struct fixture fixture;
    struct encoder entry;
    uint64_t dice;
    uint64_t now_ms;
    uint32_t tokens;
    uint64_t rows; /* The id of the newest row. */
    bool is_routine[ROWS_MAX + 1];
    bool is_kept[ROWS_MAX + 1];
    bool knows_no_routine; /* The mutant. */
} run;

bool __real_audit_row_is_routine(const struct audit_row *row);
bool __wrap_audit_row_is_routine(const struct audit_row *row);

bool __wrap_audit_row_is_routine(const struct audit_row *row)
{
    return !run.knows_no_routine && __real_audit_row_is_routine(row);
}

static uint32_t roll(uint32_t sides)
{
    run.dice = run.dice * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(run.dice >> 33) % sides;
}

/* ---- Commands ---- */

static struct command_result apply(void)
{
    struct command_result result = fixture_apply_one(&run.fixture, &run.entry);
    assert_int_equal(result.code, 0);
    arena_close(&run.fixture.arena);
    return result;
}

static void note_row(bool is_routine)
{
    assert_true(run.rows < ROWS_MAX);
    run.is_routine[++run.rows] = is_routine;
    if (run.rows % 10000 == 0)
        fixture_commit(&run.fixture);
}

static void apply_signed(bool is_routine)
{
    command_sign(&run.entry, 0, &(struct author){.who = slice_text("maria")});
    apply();
    note_row(is_routine);
}

static void raise_level(uint32_t level)
{
    command_level_encode(&run.entry, run.now_ms,
                         &(struct command_level){.level = level, .version = slice_text("0")});
    apply();
}

static void begin(uint64_t seed, uint32_t level)
{
    memset(&run, 0, sizeof run);
    run.dice = seed;
    run.now_ms = HOUR_MS;
    fixture_open_at(&run.fixture, FEATURE_LEVEL_FIRST);
    command_init_encode(&run.entry, run.now_ms,
                        &(struct command_init){.cluster_id = "0123456789abcde", .id_space = 7});
    apply();
    raise_level(level);
    for (uint32_t id = 1; id <= TOPICS; id++) {
        const char name[] = {(char)('a' + id), '\0'};
        struct topic_options topic = fixture_topic(name);
        command_topic_create_encode(&run.entry, run.now_ms, &topic);
        apply_signed(false);
    }
}

static void end(void)
{
    encoder_close(&run.entry);
    fixture_close(&run.fixture);
}

static void erase(uint32_t count)
{
    uint64_t id = 0;
    if (count > 0) {
        encode_messages(&run.entry, run.now_ms, 1, 1, "1");
        id = apply().id;
    }
    const struct command_records records = {
        .topic_id = 1, .kind = RECORDS_MESSAGES, .count = count, .ids = &id};
    command_records_encode(&run.entry, COMMAND_ERASE, run.now_ms, &records);
    apply_signed(count == 0);
}

static void make_token(enum role role, uint64_t hours, bool is_routine)
{
    const struct token token = {.name = slice_text("link"),
                                .role = role,
                                .expires_ms = hours == 0 ? 0 : run.now_ms + hours * HOUR_MS + 999};
    command_token_create_encode(&run.entry, run.now_ms, &token);
    apply_signed(is_routine);
    command_id_encode(&run.entry, COMMAND_TOKEN_REVOKE, run.now_ms, ++run.tokens);
    apply(); /* As the leader removes an expired one. */
}

/* Retention has one row for a topic and day. */
static void pass_a_day(void)
{
    run.now_ms += UINT64_C(24) * HOUR_MS;
    for (uint32_t id = 2; id <= TOPICS; id++) {
        const struct command_expire expire = {
            .topic_id = id, .upto = UINT64_MAX, .cutoff_ms = run.now_ms};
        encode_messages(&run.entry, run.now_ms, id, 1, "1");
        apply();
        command_expire_encode(&run.entry, run.now_ms, &expire);
        apply();
        note_row(true);
    }
}

/* So many rows in a hundred are not routine. */
static void add_rows(uint64_t count, uint32_t percent)
{
    for (uint64_t last = run.rows + count; run.rows < last;) {
        uint32_t kind = roll(20);
        if (roll(100) >= percent) {
            if (roll(1000) == 0)
                pass_a_day();
            else if (kind < 2)
                make_token(ROLE_SUBSCRIBE, kind == 0 ? 1 : 24, true);
            else
                erase(0);
        } else if (kind < 3) {
            make_token(kind == 0 ? ROLE_READ : ROLE_SUBSCRIBE, (uint64_t[]){1, 26, 0}[kind], false);
        } else if (kind == 3) {
            erase(1);
        } else {
            command_transfer_encode(&run.entry, COMMAND_TRANSFER, run.now_ms,
                                    &(struct command_transfer){.from = 1, .to = 2});
            apply_signed(false);
        }
    }
}

/* ---- Which rows stay ---- */

/* Fills `is_kept`, and returns the number of rows. */
static uint64_t read_rows(void)
{
    struct audit_query query = {.limit = 1000};
    struct audit_page page;
    struct view *view;
    struct error error;
    uint64_t count = 0;
    memset(run.is_kept, 0, sizeof run.is_kept);
    fixture_commit(&run.fixture);
    expect_ok(view_begin(run.fixture.store, &view, &error), &error);
    do {
        expect_ok(query_audit(view, &query, &run.fixture.arena, &page, &error), &error);
        for (uint32_t i = 0; i < page.count; i++, count++) {
            assert_in_range(page.entries[i].id, 1, run.rows);
            run.is_kept[page.entries[i].id] = true;
        }
        arena_close(&run.fixture.arena);
    } while ((query.before = page.next) != 0);
    view_end(view);
    return count;
}

/* The newest rows all stay. Of the older ones no routine row does, but all others from `first` on that
 * are among the newest of their kind. */
static bool law_holds(uint64_t first)
{
    uint64_t others = 0;
    assert_true(read_rows() <= BOUND_AUDIT_ROWS_IN_ALL);
    for (uint64_t id = run.rows; id >= first; id--) {
        others += !run.is_routine[id];
        bool is_new = run.rows - id < BOUND_AUDIT_ROWS;
        if (!run.is_kept[id] && (is_new || (!run.is_routine[id] && others <= BOUND_AUDIT_ROWS)))
            return false;
    }
    for (uint64_t id = 1; id + BOUND_AUDIT_ROWS <= run.rows; id++)
        assert_false(run.is_routine[id] && run.is_kept[id] && !run.knows_no_routine);
    return true;
}

static void test_routine_rows_displace_none_of_the_newest_others(void **state)
{
    (void)state;
    begin(1, FEATURE_LEVEL_KNOWN);
    add_rows(70000, 90);
    assert_true(law_holds(1));
    add_rows(60000, 1);
    assert_true(law_holds(1));
    assert_false(run.is_kept[1]);
    add_rows(40000, 50);
    assert_true(law_holds(1));
    end();
}

static void test_the_law_fails_without_its_rule(void **state)
{
    (void)state;
    begin(2, FEATURE_LEVEL_KNOWN);
    run.knows_no_routine = true;
    add_rows(BOUND_AUDIT_ROWS_IN_ALL, 1);
    assert_false(law_holds(1));
    end();
}

/* Members of 1.3.0 must come to the same state. */
static void test_all_rows_are_equal_until_the_level_rises(void **state)
{
    (void)state;
    begin(3, FEATURE_LEVEL_ROUTINE_AUDIT - 1);
    add_rows(BOUND_AUDIT_ROWS + 1000, 10);
    uint64_t first = run.rows - BOUND_AUDIT_ROWS + 1;
    assert_int_equal(read_rows(), BOUND_AUDIT_ROWS);
    assert_true(run.is_kept[first] && !run.is_kept[first - 1]);
    raise_level(FEATURE_LEVEL_ROUTINE_AUDIT);
    add_rows(BOUND_AUDIT_ROWS + 1000, 10);
    assert_true(law_holds(first));
    end();
}

/* ---- What an erasure reads ---- */

/* The topic of the replay that each row has with the key "k0"; 0: it has none. */
static uint8_t named_in[ROWS_MAX + 1];

static void start_replays(uint32_t count)
{
    while (count-- > 0) {
        uint32_t id = 1 + roll(TOPICS), key = roll(2);
        const struct command_replay_start start = {.publisher_id = id,
                                                   .any_state = true,
                                                   .detailed = true,
                                                   .request.key = fixture_key_text((int)key)};
        command_replay_start_encode(&run.entry, run.now_ms, &start);
        apply_signed(false);
        named_in[run.rows] = key == 0 ? (uint8_t)id : 0;
        for (uint32_t left = roll(100); left > 0; left--)
            erase(0);
    }
}

/* Checks that a scan finds exactly the topic's rows, and returns the number of its pages. */
static uint32_t scan(uint32_t topic_id, struct audit_marks *marks)
{
    struct traces traces = {.topic = &(struct topic){.id = topic_id},
                            .key = fixture_key_text(0),
                            .kind = RECORDS_AUDIT,
                            .marks = marks};
    struct view *view;
    struct error error;
    uint32_t pages = 0, found = 0;
    fixture_commit(&run.fixture);
    expect_ok(view_begin(run.fixture.store, &view, &error), &error);
    do {
        expect_ok(query_traces(view, &traces, &error), &error);
        for (uint32_t i = 0; i < traces.count; i++, found++)
            assert_int_equal(named_in[traces.ids[i]], topic_id);
        pages++;
    } while (traces.from != 0);
    view_end(view);
    for (uint64_t id = 1; id <= run.rows; id++)
        found -= named_in[id] == topic_id;
    assert_int_equal(found, 0);
    return pages;
}

static void test_only_the_first_topic_reads_the_whole_log(void **state)
{
    struct audit_marks marks = {0};
    (void)state;
    begin(4, FEATURE_LEVEL_KNOWN);
    for (uint32_t id = 1; id <= TOPICS; id++) {
        const struct command_publisher_create create = {.topic_id = id,
                                                        .options = fixture_publisher("http://h/")};
        command_publisher_create_encode(&run.entry, run.now_ms, &create);
        apply_signed(false);
    }
    start_replays(20);
    for (uint32_t i = 0; i < 2 * BOUND_READ_RECORDS; i++)
        erase(0);
    assert_int_equal(scan(1, &marks), 3);
    for (uint32_t id = 2; id <= TOPICS; id++) {
        start_replays(2);
        assert_int_equal(scan(id, &marks), 1);
    }
    /* More rows name the key than the marks can hold. */
    start_replays(3 * AUDIT_MARKS_MAX);
    for (uint32_t id = 1; id <= TOPICS; id++)
        scan(id, &marks);
    assert_int_equal(marks.count, AUDIT_MARKS_MAX);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_routine_rows_displace_none_of_the_newest_others),
        cmocka_unit_test(test_the_law_fails_without_its_rule),
        cmocka_unit_test(test_all_rows_are_equal_until_the_level_rises),
        cmocka_unit_test(test_only_the_first_topic_reads_the_whole_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
