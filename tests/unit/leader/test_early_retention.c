/* --retention-min removes the oldest settled messages of the topics that allow it, and no more than it
 * must: a real store, and generated histories. */
#include "tests/unit/storage/fixture.h"

#include "src/leader/early_retention.h"
#include "storage/model/feature_level.h"

enum { PLAIN = 3, OWN_RETENTION, REFUSES, LINKED, LONELY, TOPICS = LONELY };
enum { MESSAGES = 600, PAYLOAD_BYTES = 8000, MIN_SECONDS = 600, SEEDS = 8 };

static struct fixture fixture;
static struct encoder entry;
static uint64_t now_ms;
static uint64_t settled_ms[MESSAGES + 1]; /* 0: it must stay. */

static void apply(void)
{
    uint32_t count;
    const struct command_result *results = fixture_apply(&fixture, &entry, &count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(results[i].code, 0);
    arena_close(&fixture.arena);
}

static void make_topics(void)
{
    const struct command_level level = {.level = FEATURE_LEVEL_KNOWN, .version = slice_text("0")};
    command_level_encode(&entry, now_ms, &level);
    for (uint32_t id = 1; id <= TOPICS; id++) {
        const char name[] = {(char)('a' + id), '\0'};
        struct topic_options topic = fixture_topic(name);
        struct command_publisher_create create = {.topic_id = id,
                                                  .options = fixture_publisher("http://a")};
        topic.retention_seconds = id == OWN_RETENTION;
        topic.when_full = id == REFUSES ? WHEN_FULL_REFUSE : WHEN_FULL_FORGET_SETTLED;
        create.options.type = id == LINKED ? PUBLISHER_LINK : PUBLISHER_HTTP;
        command_topic_create_encode(&entry, now_ms, &topic);
        if (id != LONELY)
            command_publisher_create_encode(&entry, now_ms, &create);
    }
    apply();
}

/* Bursts and pauses, with some dead letters. */
static void make_history(uint64_t *random)
{
    static char payload[PAYLOAD_BYTES];
    uint64_t last[TOPICS + 1] = {0};
    memset(payload, '1', sizeof payload - 1);
    for (uint64_t id = 1; id <= MESSAGES; id++) {
        uint32_t topic = 1 + random_below(random, id % 4 == 0 ? TOPICS : PLAIN);
        bool dies = random_below(random, 10) == 0;
        now_ms += random_below(random, random_below(random, 50) == 0 ? 3600 * 1000 : 20 * 1000);
        encode_messages(&entry, now_ms, topic, 1, payload);
        if (topic != LONELY) {
            encode_grant(&entry, now_ms, topic, last[topic] + 1, id, 1, &id, 1);
            encode_outcome(&entry, now_ms, topic, id, dies ? DELIVERY_DEAD : DELIVERY_DELIVERED,
                           dies ? 422 : 200, 0);
        }
        apply();
        last[topic] = id;
        settled_ms[id] = topic <= PLAIN && !dies ? now_ms : 0;
    }
}

static uint64_t used_bytes(void)
{
    struct store_space space;
    fixture_commit(&fixture);
    assert_int_equal(store_space(fixture.store, &space, NULL), 0);
    return space.file_bytes - space.reusable_bytes;
}

static void run(struct early_retention *early)
{
    struct maintenance_step step = {.more = true};
    for (int steps = 0; step.more; steps++) {
        struct view *view;
        assert_true(steps < MESSAGES);
        step = (struct maintenance_step){.now_ms = now_ms, .early = early, .commands = entry};
        fixture_commit(&fixture);
        assert_int_equal(view_begin(fixture.store, &view, NULL), 0);
        assert_int_equal(early_retention_find(&step, view, &fixture.arena, NULL), 0);
        view_end(view);
        entry = step.commands;
        apply();
    }
}

/* Returns the age of the oldest message that stays although it could go. */
static uint64_t check_removed(void)
{
    struct view *view;
    uint64_t kept_age_ms = 0;
    assert_int_equal(view_begin(fixture.store, &view, NULL), 0);
    for (uint64_t id = 1; id <= MESSAGES; id++) {
        struct message_view message;
        uint64_t age_ms = now_ms - settled_ms[id];
        if (query_message(view, id, &fixture.arena, &message, NULL) == ERR_NOT_FOUND)
            assert_true(settled_ms[id] != 0 && age_ms >= MIN_SECONDS * 1000 &&
                        age_ms >= kept_age_ms / 8 * 7);
        else if (settled_ms[id] != 0 && kept_age_ms == 0)
            kept_age_ms = age_ms;
    }
    view_end(view);
    return kept_age_ms;
}

static void test_the_oldest_go_first_until_there_is_room_and_no_young_one(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint64_t random = random_seed(seed);
        now_ms = UINT64_C(1700000000000);
        fixture_open(&fixture);
        make_topics();
        make_history(&random);
        struct early_retention early = {.store = fixture.store, .min_seconds = MIN_SECONDS};
        for (int i = 0; i < 3; i++) {
            early.capacity_bytes = used_bytes();
            run(&early);
            assert_in_range(used_bytes() * 100 / early.capacity_bytes, 77, EARLY_END_PERCENT);
            (void)check_removed();
        }
        early.capacity_bytes = 0;
        run(&early);
        assert_true(check_removed() < MIN_SECONDS * 1000);
        fixture_close(&fixture);
    }
    encoder_close(&entry);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_oldest_go_first_until_there_is_room_and_no_young_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
