/* Retention leaves time to correct a slip, and no more: a real store, a simulated clock, and generated
 * histories.
 *
 * 1. A backlog outlives the deletion of its publisher, or a new filter, by a retention. That is at most
 *    an hour in a topic with its own retention.
 * 2. However many changes follow, no message stays longer than that beyond its retention.
 * 3. When space is short, none stays beyond its retention, and early retention waits for an hour.
 * 4. Messages do not age between a backup and its restore, nor by a stop in a leader's first hour. */
#include "tests/unit/storage/fixture.h"

#include "src/leader/early_retention.h"
#include "src/leader/retention.h"
#include "storage/apply/apply_bookmark.h"
#include "storage/apply/restore.h"

#include <stdio.h>
#include <sys/param.h>

enum { MESSAGES = 24, SEEDS = 40, SWEEP_MS = 5000, HOUR_MS = RETENTION_GRACE_MS };
enum { DAY_SECONDS = 24 * 3600, WEEK_SECONDS = 7 * DAY_SECONDS };
/* The publishers. The last one has a filter that selects nothing, and changes it all the time. */
enum { HEALTHY = 1, STUCK, RESTLESS };

enum mutant {
    NONE,
    NO_BOOKMARK,     /* The level before the feature. */
    APPLY_UNCHECKED, /* Only the leader looks at the bookmark. */
    RENEWED,         /* Each change renews the bookmark. */
    NEVER_ENDED,
    SHORT_IGNORED,
    MUTANTS
};

static struct {
    struct fixture fixture;
    struct encoder entry;
    struct retention retention;
    enum mutant mutant;
    uint64_t random;
    uint64_t now_ms;
    uint64_t kept_ms;
    uint64_t received_ms[MESSAGES + 1];
    uint64_t backlog_from; /* STUCK waits for the messages from here ... */
    uint64_t backlog_upto; /* ... to here. */
} world;

typeof(bookmark_set) __real_bookmark_set, __wrap_bookmark_set;
int __wrap_bookmark_set(struct store *store, const struct publisher_state *publisher,
                        uint64_t time_ms, struct error *error)
{
    struct bookmark *bookmark = &machine_topic(store, publisher->topic_id)->row.bookmark;
    if (world.mutant == RENEWED && bookmark->position != 0)
        bookmark->time_ms = time_ms;
    return __real_bookmark_set(store, publisher, time_ms, error);
}

static uint64_t draw(uint32_t below)
{
    return random_below(&world.random, below);
}

static void apply(void)
{
    uint32_t count;
    const struct command_result *results = fixture_apply(&world.fixture, &world.entry, &count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(results[i].code, 0);
    arena_close(&world.fixture.arena);
}

static struct view *look(void)
{
    struct view *view;
    fixture_commit(&world.fixture);
    assert_int_equal(view_begin(world.fixture.store, &view, NULL), 0);
    return view;
}

/* Returns a bit for each stored message. */
static uint64_t stored(void)
{
    struct view *view = look();
    uint64_t bits = 0;
    for (uint64_t id = 1; id <= MESSAGES; id++)
        if (query_message(view, id, &world.fixture.arena, &(struct message_view){}, NULL) == 0)
            bits |= UINT64_C(1) << id;
    view_end(view);
    return bits;
}

static bool has_backlog(void)
{
    uint64_t backlog = (UINT64_C(2) << world.backlog_upto) - (UINT64_C(1) << world.backlog_from);
    return (stored() & backlog) == backlog;
}

static bool has_older_than(uint64_t ms)
{
    uint64_t bits = stored();
    for (uint64_t id = 1; id <= MESSAGES; id++)
        if ((bits >> id & 1) != 0 && world.received_ms[id] + ms < world.now_ms)
            return true;
    return false;
}

/* ---- What users do ---- */

static struct publisher_options options_of(uint32_t publisher_id, bool has_filter)
{
    static const char *const targets[] = {
        [HEALTHY] = "http://healthy", [STUCK] = "http://stuck", [RESTLESS] = "http://restless"};
    static char filter[64];
    struct publisher_options options = fixture_publisher(targets[publisher_id]);
    snprintf(filter, sizeof filter, "{\"attributes\":{\"kind\":\"%u\"}}",
             (unsigned)world.fixture.index);
    options.filter = slice_text(has_filter ? filter : NULL);
    return options;
}

static void change_filter(uint32_t publisher_id)
{
    const struct command_publisher_update update = {.publisher_id = publisher_id,
                                                    .options = options_of(publisher_id, true)};
    command_publisher_update_encode(&world.entry, world.now_ms, &update);
    apply();
}

static void delete_publisher(uint32_t publisher_id)
{
    command_publisher_delete_encode(
        &world.entry, world.now_ms,
        &(struct command_publisher_delete){.publisher_id = publisher_id});
    apply();
}

static void deliver(uint32_t publisher_id, uint64_t id, enum delivery_state state)
{
    encode_grant(&world.entry, world.now_ms, publisher_id, id, id, 1, &id, 1);
    encode_outcome(&world.entry, world.now_ms, publisher_id, id, state,
                   state == DELIVERY_DELIVERED ? 200 : 500, world.now_ms);
}

static void begin(uint64_t seed, enum mutant mutant)
{
    /* Not every seed finds each mutant, so those have fixed ones. */
    uint64_t first = mutant == NONE ? random_seed(0) : 0;
    world = (typeof(world)){
        .mutant = mutant, .random = first + seed, .now_ms = UINT64_C(1700000000000)};
    fixture_open_at(&world.fixture,
                    mutant == NO_BOOKMARK ? FEATURE_LEVEL_BOOKMARK - 1 : FEATURE_LEVEL_KNOWN);
}

/* Publishes for up to `span_ms`. With `first` as DELIVERY_PENDING, STUCK stops at one message.
 * Otherwise that one gets this state, and the later ones are delivered. */
static void make_history(uint32_t seconds, bool is_own, uint64_t span_ms, enum delivery_state first)
{
    struct topic_options topic = fixture_topic("orders");
    topic.retention_seconds = is_own ? seconds : 0;
    topic.when_full = WHEN_FULL_FORGET_SETTLED;
    world.kept_ms = seconds * UINT64_C(1000);
    world.retention = (struct retention){.seconds = is_own ? WEEK_SECONDS : seconds,
                                         .sweep_ms = SWEEP_MS,
                                         .has_bookmarks = world.mutant != NO_BOOKMARK};
    world.backlog_from = 1 + draw(MESSAGES / 2);
    world.backlog_upto = first == DELIVERY_PENDING ? MESSAGES : world.backlog_from;
    command_init_encode(&world.entry, world.now_ms,
                        &(struct command_init){.cluster_id = "a cluster", .id_space = 7});
    command_topic_create_encode(&world.entry, world.now_ms, &topic);
    for (uint32_t id = HEALTHY; id <= RESTLESS; id++)
        command_publisher_create_encode(
            &world.entry, world.now_ms,
            &(struct command_publisher_create){.topic_id = 1,
                                               .options = options_of(id, id == RESTLESS)});
    for (uint64_t id = 1; id <= MESSAGES; id++) {
        world.received_ms[id] = world.now_ms;
        encode_messages(&world.entry, world.now_ms, 1, 1, "1");
        deliver(HEALTHY, id, DELIVERY_DELIVERED);
        if (id < world.backlog_from || first != DELIVERY_PENDING)
            deliver(STUCK, id, id == world.backlog_from ? first : DELIVERY_DELIVERED);
        apply();
        world.now_ms += BOOKMARK_AGE_MS + 1 + span_ms / MESSAGES / 100 * draw(100);
    }
}

static void end(void)
{
    retention_close(&world.retention);
    fixture_close(&world.fixture);
    encoder_close(&world.entry);
}

/* ---- What the leader does ---- */

static struct maintenance_step find(typeof(retention_find) *job, struct early_retention *early)
{
    struct maintenance_step step = {.now_ms = world.now_ms,
                                    .monotonic_ms = world.now_ms,
                                    .retention = &world.retention,
                                    .early = early};
    struct view *view = look();
    assert_int_equal(job(&step, view, &world.fixture.arena, NULL), 0);
    view_end(view);
    return step;
}

static void propose(struct maintenance_step *step)
{
    struct slice rest = encoder_slice(&step->commands);
    struct command command;
    struct command_expire expire;
    while (command_next(&rest, &command) == 0) {
        assert_int_equal(command_expire_decode(command.body, &expire), 0);
        if (world.mutant == APPLY_UNCHECKED && expire.mode != EXPIRE_BOOKMARK)
            expire.bookmark_cutoff_ms = 0;
        if (world.mutant != NEVER_ENDED || expire.mode != EXPIRE_BOOKMARK)
            command_expire_encode(&world.entry, world.now_ms, &expire);
    }
    encoder_close(&step->commands);
    apply();
}

static void run(typeof(retention_find) *job, struct early_retention *early)
{
    for (bool more = true; more;) {
        struct maintenance_step step = find(job, early);
        more = step.more;
        propose(&step);
    }
}

/* ---- The laws of a backlog ---- */

static bool has_bookmark(void)
{
    struct view *view = look();
    struct topic topic;
    assert_int_equal(query_topic(view, 1, &world.fixture.arena, &topic, NULL), 0);
    view_end(view);
    return topic.bookmark_ms != 0;
}

/* Returns the law that is broken, or NULL. */
static const char *follow_slip(uint64_t grace_ms, bool runs_short)
{
    uint64_t slip_ms = world.now_ms, step_ms = grace_ms / 4;
    uint64_t longest_ms = world.kept_ms + grace_ms + 2 * step_ms;
    for (unsigned steps = 0; world.now_ms < slip_ms + 3 * grace_ms; steps++) {
        run(retention_find, NULL);
        if (world.now_ms < slip_ms + grace_ms && !has_backlog())
            return "the backlog has not outlived the change";
        if (world.now_ms >= slip_ms + grace_ms && has_older_than(longest_ms))
            return "changes have prolonged the retention further";
        if (runs_short && steps == 1) {
            retention_set_space(&world.retention, world.mutant != SHORT_IGNORED, false);
            run(retention_find, NULL);
            return has_older_than(world.kept_ms) ? "old messages stay while space is short" : NULL;
        }
        world.now_ms += step_ms;
        change_filter(RESTLESS);
    }
    world.now_ms += world.kept_ms + grace_ms;
    run(retention_find, NULL);
    return stored() != 0 || has_bookmark() ? "something stays for good" : NULL;
}

static const char *try_slip(uint64_t seed, enum mutant mutant)
{
    static const uint32_t retentions[] = {600, 3 * 3600, WEEK_SECONDS};
    begin(seed, mutant);
    uint32_t seconds = retentions[draw(3)];
    bool is_own = draw(2) == 0, is_stopped = draw(2) == 0;
    make_history(seconds, is_own, 6000 * (uint64_t)seconds,
                 is_stopped ? DELIVERY_PENDING : DELIVERY_RETRYING);
    /* The leader has planned this step before the change. */
    struct maintenance_step step = find(retention_find, NULL);
    if (is_stopped && draw(2) == 0)
        change_filter(STUCK);
    else
        delete_publisher(STUCK);
    propose(&step);
    const char *broken =
        follow_slip(is_own ? MIN(world.kept_ms, HOUR_MS) : world.kept_ms, draw(3) == 0);
    end();
    return broken;
}

static void test_a_backlog_outlives_a_change_for_a_limited_time(void **)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        const char *broken = try_slip(seed, NONE);
        if (broken != NULL)
            fail_msg("seed %u: %s", (unsigned)seed, broken);
    }
}

static void test_each_mutant_breaks_a_law(void **)
{
    for (enum mutant mutant = NONE + 1; mutant < MUTANTS; mutant++) {
        uint64_t seed = 1;
        while (seed <= SEEDS && try_slip(seed, mutant) == NULL)
            seed++;
        if (seed > SEEDS)
            fail_msg("mutant %d breaks no law", mutant);
    }
}

static void test_a_dead_letter_prolongs_no_retention(void **)
{
    begin(1, NONE);
    make_history(600, true, HOUR_MS, DELIVERY_DEAD);
    delete_publisher(STUCK);
    run(retention_find, NULL);
    assert_false(has_older_than(world.kept_ms));
    end();
}

/* --retention-min does not wait, and so is this law's mutant. */
static void test_early_retention_waits_for_an_hour_however_many_changes_follow(void **)
{
    for (uint64_t seed = 1; seed <= SEEDS / 4; seed++) {
        begin(seed, NONE);
        struct early_retention early = {
            .store = world.fixture.store, .min_seconds = 1, .is_default = seed > 1};
        make_history(WEEK_SECONDS, false, 24 * HOUR_MS, DELIVERY_PENDING);
        retention_set_space(&world.retention, true, false);
        change_filter(STUCK);
        /* Each change of a publisher with a backlog would have its own hour. */
        encode_grant(&world.entry, world.now_ms, RESTLESS, 1, MESSAGES, MESSAGES, NULL, 0);
        apply();
        uint64_t end_ms = world.now_ms + HOUR_MS;
        while (world.now_ms < end_ms) {
            run(early_retention_find, &early);
            assert_int_equal(has_backlog(), early.is_default);
            world.now_ms += draw(HOUR_MS / 2);
            world.now_ms = MIN(world.now_ms, end_ms);
            run(retention_find, NULL);
            change_filter(RESTLESS);
        }
        run(early_retention_find, &early);
        assert_int_equal(stored(), 0);
        end();
    }
}

static void test_each_slip_and_discard_has_a_whole_hour_before_early_retention(void **)
{
    for (uint64_t seed = 1; seed <= SEEDS / 2; seed++) {
        begin(seed, NONE);
        struct early_retention early = {
            .store = world.fixture.store, .min_seconds = 1, .is_default = true};
        make_history(WEEK_SECONDS, false, 24 * HOUR_MS, DELIVERY_PENDING);
        retention_set_space(&world.retention, true, false);
        world.now_ms += HOUR_MS;
        change_filter(RESTLESS);
        world.now_ms += draw(HOUR_MS);
        if (seed % 2 == 0)
            change_filter(STUCK);
        for (uint64_t id = world.backlog_from; seed % 2 != 0 && id <= MESSAGES; id++)
            command_decision_encode(
                &world.entry, COMMAND_DISCARD, world.now_ms,
                &(struct command_decision){.message_id = id, .publisher_id = STUCK});
        if (seed % 2 != 0)
            apply();
        world.now_ms += HOUR_MS - 1;
        run(retention_find, NULL);
        run(early_retention_find, &early);
        assert_true(has_backlog());
        world.now_ms++;
        run(early_retention_find, &early);
        assert_int_equal(stored(), 0);
        end();
    }
}

/* ---- The laws of time ---- */

static void restore(void)
{
    const struct restoration restoration = {
        .cluster_id = "another cluster", .id_space = 99, .now_ms = world.now_ms};
    assert_int_equal(store_restore(world.fixture.store, &restoration, &(struct restored){}, NULL),
                     0);
    world.fixture.index = store_applied_index(world.fixture.store);
}

/* Returns whether exactly the messages are stored that are within their retention, if `gap_ms` of
 * their age do not count. */
static bool has_aged_without(uint64_t gap_ms)
{
    uint64_t young = 0;
    run(retention_find, NULL);
    for (uint64_t id = 1; id <= MESSAGES; id++)
        young |= (uint64_t)(world.received_ms[id] + gap_ms + world.kept_ms > world.now_ms) << id;
    return stored() == young;
}

/* Makes a day's history, and lets up to a month pass after the last command. Returns that gap. */
static struct time_gap make_gap(void)
{
    make_history(DAY_SECONDS, draw(2) == 0, 48 * HOUR_MS, DELIVERY_DELIVERED);
    world.now_ms += (1 + draw(30 * 24)) * HOUR_MS;
    return (struct time_gap){world.received_ms[MESSAGES], world.now_ms};
}

/* An older backup has no time, and so is this law's mutant. */
static void test_messages_do_not_age_between_a_backup_and_its_restore(void **)
{
    for (uint64_t seed = 1; seed <= SEEDS / 4; seed++) {
        bool holds = true;
        begin(seed, seed == 1 ? NO_BOOKMARK : NONE);
        struct time_gap gap = make_gap();
        restore();
        for (; world.now_ms < gap.to_ms + 2 * world.kept_ms;
             world.now_ms += (1 + draw(8)) * HOUR_MS)
            holds &= has_aged_without(gap.to_ms - gap.from_ms);
        assert_int_equal(holds, world.mutant == NONE);
        end();
    }
}

static void test_a_stop_counts_only_after_an_hour_or_when_space_is_short(void **)
{
    for (uint64_t seed = 1; seed <= SEEDS / 4; seed++) {
        begin(seed, NONE);
        struct time_gap gap = make_gap();
        world.retention.stop = gap;
        world.retention.leads_since_ms = world.now_ms;
        assert_true(has_aged_without(gap.to_ms - gap.from_ms));
        world.now_ms += HOUR_MS - SWEEP_MS;
        assert_true(has_aged_without(gap.to_ms - gap.from_ms));
        if (draw(2) == 0)
            world.now_ms += SWEEP_MS;
        else
            retention_set_space(&world.retention, true, false);
        assert_true(has_aged_without(0));
        end();
    }
}

/* ---- Formats ---- */

static void assert_ends_with(struct encoder *out, const char *bytes, size_t length)
{
    assert_memory_equal(out->data + out->length - length, bytes, length);
    out->length = 0;
}

static void test_the_formats_are_frozen(void **)
{
    struct encoder out = {};
    command_expire_encode(&out, 0, &(struct command_expire){.bookmark_cutoff_ms = 2});
    assert_ends_with(&out, "\0\0\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0", 17);
    command_expire_encode(
        &out, 0, &(struct command_expire){.mode = EXPIRE_BOOKMARK, .bookmark_cutoff_ms = 2});
    assert_ends_with(&out, "\5\0\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0", 17);
    topic_row_encode(&out, &(struct topic_row){.publishers = 1, .bookmark = {2, 3}});
    assert_ends_with(&out, "\1\0\0\10\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0", 20);
    topic_row_encode(&out, &(struct topic_row){.publishers = 1, .slips[1] = {2, 3}});
    assert_ends_with(&out,
                     "\1\0\0\4"
                     "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                     "\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0",
                     36);
    doubt_row_encode(&out, &(struct doubt_row){.next_publisher_id = 1, .backup_ms = 2});
    assert_ends_with(&out, "\1\0\0\0\2\0\0\0\0\0\0\0", 12);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_backlog_outlives_a_change_for_a_limited_time),
        cmocka_unit_test(test_each_mutant_breaks_a_law),
        cmocka_unit_test(test_a_dead_letter_prolongs_no_retention),
        cmocka_unit_test(test_early_retention_waits_for_an_hour_however_many_changes_follow),
        cmocka_unit_test(test_each_slip_and_discard_has_a_whole_hour_before_early_retention),
        cmocka_unit_test(test_messages_do_not_age_between_a_backup_and_its_restore),
        cmocka_unit_test(test_a_stop_counts_only_after_an_hour_or_when_space_is_short),
        cmocka_unit_test(test_the_formats_are_frozen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
