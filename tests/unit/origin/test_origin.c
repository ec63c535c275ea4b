/* Recovery from a simulated host, store and leader: whatever fails, each message is published once,
 * and what can be published leaves the host. Each rule that this rests on can be switched off, and
 * then some seed must go red. */
#include "src/origin/origin.h"

#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { ENTRIES = 300, BULK = 3, KEYS_MAX = 2000, SEEDS = 60, POLLS = 120 };

enum rule {
    ALL_RULES,
    WITHOUT_KEYS,           /* The store knows no keys. */
    WITHOUT_COMMIT,         /* Published means proposed. */
    WITHOUT_COMPLETE_LISTS, /* Forgets what a part of the list lacks. */
};

struct kept {
    uint32_t count; /* Messages; above 1: a bulk. */
    bool bad;       /* Its last message names an unknown topic. */
    bool there;
    uint32_t published[BULK];
};

struct world {
    uint64_t random;
    enum rule off;
    bool faults;
    bool ignores_limit;
    const struct attempt *pretends; /* The host answers so to DELETE, and keeps the entry. */
    uint32_t limit_max;             /* The host refuses to list more; 0: it does not. */
    uint32_t bad_percent;
    size_t longest; /* Answer that the leader reads. */
    uint64_t now_ms;
    struct kept entries[ENTRIES];
    uint32_t entry_count;
    struct recovered_key keys[KEYS_MAX];
    uint32_t key_count;
    struct origin origin;
};

static const struct attempt answered = {.class = ATTEMPT_OK, .status = 200};
static const struct attempt refused = {.class = ATTEMPT_HTTP_5XX, .status = 500};
static const struct attempt invalid = {.class = ATTEMPT_HTTP_4XX, .status = 400};
static const struct attempt lost = {.class = ATTEMPT_TIMEOUT};

static bool chance(struct world *world, uint32_t percent)
{
    return random_below(&world->random, 100) < percent;
}

/* ---- The host ---- */

static void arrive(struct world *world)
{
    struct kept *entry = &world->entries[world->entry_count++];
    entry->there = true;
    entry->count = chance(world, 30) ? BULK : 1;
    entry->bad = chance(world, world->bad_percent);
}

static void write_message(struct encoder *out, uint32_t id, uint32_t i, const char *topic)
{
    encoder_print(out, "\"topic\": \"%s\", \"payload\": %u, ", topic, id * 10 + i);
    encoder_print(out, "\"attributes\": null");
}

static void write_entry(struct encoder *out, uint32_t id, const struct kept *entry)
{
    encoder_print(out, "{\"id\": %u, ", id);
    if (entry->count == 1) {
        write_message(out, id, 0, entry->bad ? "unknown" : "orders");
        encoder_print(out, ", \"bulk\": false}");
        return;
    }
    encoder_print(out, "\"topic\": \"orders\", \"bulk\": true, \"payload\": [");
    for (uint32_t i = 0; i < entry->count; i++) {
        encoder_print(out, i > 0 ? ", {" : "{");
        write_message(out, id, i, entry->bad && i + 1 == entry->count ? "unknown" : "orders");
        encoder_print(out, "}");
    }
    encoder_print(out, "]}");
}

static const struct attempt *list(struct world *world)
{
    const char *asked = strstr(encoder_text(&world->origin.url), "?limit=");
    struct encoder *out = &world->origin.answer;
    uint32_t limit =
        asked == NULL || world->ignores_limit ? 100 : (uint32_t)strtoul(asked + 7, NULL, 10);
    if (world->limit_max != 0 && limit > world->limit_max)
        return &invalid;
    encoder_print(out, "[");
    for (uint32_t i = 0; i < world->entry_count && limit > 0; i++) {
        if (!world->entries[i].there)
            continue;
        if (out->length > 1)
            encoder_print(out, ", ");
        write_entry(out, i, &world->entries[i]);
        limit--;
    }
    encoder_print(out, "]");
    return &answered;
}

static const struct attempt *delete (struct world *world)
{
    uint32_t id;
    assert_int_equal(sscanf(encoder_text(&world->origin.url), "http://app/messages/%u/", &id), 1);
    if (world->pretends != NULL)
        return world->pretends;
    if (world->faults && chance(world, 10))
        return &refused;
    world->entries[id].there = false;
    return world->faults && chance(world, 10) ? &lost : &answered;
}

/* ---- The store ---- */

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct recovered_key));
}

static bool take_key(struct world *world, const struct recovered_key *key)
{
    struct recovered_key *at = world->keys + world->key_count;
    if (bsearch(key, world->keys, world->key_count, sizeof *key, compare) != NULL)
        return false;
    assert_true(world->key_count < KEYS_MAX);
    for (; at > world->keys && compare(at - 1, key) > 0; at--)
        *at = at[-1];
    *at = *key;
    world->key_count++;
    return true;
}

static void commit(struct world *world, const struct origin_message *message)
{
    uint32_t number = (uint32_t)strtoul((const char *)message->message.payload.data, NULL, 10);
    if (world->off == WITHOUT_KEYS || take_key(world, &message->key))
        world->entries[number / 10].published[number % 10]++;
}

/* `dies`: the leader does, and only some of it is committed. */
static void publish(struct world *world, bool dies)
{
    struct origin_entry *entry = &world->origin.entry;
    for (uint32_t i = 0; i < entry->count; i++) {
        struct origin_message *message = &entry->messages[i];
        if (message->published || message->problem != NULL)
            continue;
        if (!slice_is(message->topic, "orders")) {
            message->problem = "there is no such topic";
            continue;
        }
        bool fails = world->faults && chance(world, 5);
        if (!(fails || (dies && chance(world, 50))))
            commit(world, message);
        message->published = !fails || world->off == WITHOUT_COMMIT;
        message->problem = fails ? "busy" : NULL;
    }
}

static void forget(struct world *world)
{
    const struct command_recovery_forget *forget = &world->origin.forget;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < world->key_count; i++) {
        bool gone = false;
        for (uint32_t j = 0; j < forget->count; j++)
            gone |= compare(&world->keys[i], &forget->keys[j]) == 0;
        if (!gone)
            world->keys[kept++] = world->keys[i];
    }
    world->key_count = kept;
}

/* ---- The leader ---- */

static void elect(struct world *world)
{
    origin_close(&world->origin);
    origin_open(&world->origin, slice_text("http://app/messages/"), slice_text("app"), 1000);
}

static enum origin_action carry_out(struct world *world, enum origin_action action, bool dies)
{
    struct origin *origin = &world->origin;
    uint64_t now_ms = world->now_ms;
    switch (action) {
    case ORIGIN_LIST:
        if (world->faults && chance(world, 10))
            return origin_listed(origin, &lost, false, now_ms);
        if (list(world) != &answered)
            return origin_listed(origin, &invalid, false, now_ms);
        if (origin->answer.length <= world->longest)
            return origin_listed(origin, &answered, false, now_ms);
        origin->answer.length = world->longest + 1;
        return origin_listed(origin, &answered, true, now_ms);
    case ORIGIN_READ:
        if (world->off == WITHOUT_COMPLETE_LISTS)
            origin->limit = ORIGIN_LIST_MAX;
        return origin_known(origin, world->keys, world->key_count, now_ms);
    case ORIGIN_PUBLISH:
        publish(world, dies);
        return origin_published(origin, now_ms);
    case ORIGIN_DELETE:
        return origin_deleted(origin, delete (world), now_ms);
    case ORIGIN_FORGET:
        forget(world);
        return origin_continue(origin, now_ms);
    case ORIGIN_YIELD:
        return origin_continue(origin, now_ms);
    case ORIGIN_WAIT:
        break;
    }
    return ORIGIN_WAIT;
}

static void poll(struct world *world)
{
    enum origin_action action = origin_poll(&world->origin, world->now_ms);
    while (action != ORIGIN_WAIT) {
        bool dies = world->faults && chance(world, 2);
        action = carry_out(world, action, dies);
        if (dies) {
            elect(world);
            return;
        }
    }
    assert_true(world->origin.next_poll_ms <= world->now_ms + ORIGIN_POLL_MS_MAX);
    if (world->origin.next_poll_ms > world->now_ms)
        world->now_ms = world->origin.next_poll_ms;
}

/* Returns whether each message was published as often as it should be, and only what cannot be
 * published is left. */
static bool is_right(const struct world *world)
{
    for (uint32_t id = 0; id < world->entry_count; id++) {
        const struct kept *entry = &world->entries[id];
        if (entry->there != entry->bad)
            return false;
        for (uint32_t i = 0; i < entry->count; i++)
            if (entry->published[i] != (entry->bad && i + 1 == entry->count ? 0u : 1u))
                return false;
    }
    return true;
}

static bool run(uint64_t seed, enum rule off)
{
    static struct world world;
    world = (struct world){.random = seed, .off = off, .faults = true};
    world.ignores_limit = chance(&world, 30);
    world.bad_percent = world.ignores_limit ? 5 : random_below(&world.random, 60);
    /* What stays must leave room for the others. */
    world.longest = world.bad_percent < 10 ? 10 * 1000 : 200 * 1000;
    if (off == ALL_RULES && chance(&world, 30))
        world.limit_max = 200;
    elect(&world);
    for (uint32_t i = 0; i < POLLS; i++) {
        uint32_t more = i < POLLS / 2 ? random_below(&world.random, 10) : 0;
        if (chance(&world, 2))
            more = 120;
        while (i < POLLS / 2 && more-- > 0 && world.entry_count < ENTRIES)
            arrive(&world);
        world.faults = i < POLLS * 3 / 4;
        if (i == POLLS * 3 / 4) /* A time-out keeps the lists short for so long. */
            world.now_ms += 10 * 60 * 1000;
        poll(&world);
    }
    bool right = is_right(&world);
    if (off == ALL_RULES && !right)
        printf("seed %llu is red: %s\n", (unsigned long long)seed, world.origin.last_error);
    origin_close(&world.origin);
    return right;
}

static void test_each_message_once(void **state)
{
    uint64_t first = random_seed(1);
    (void)state;
    for (uint64_t seed = first; seed < first + SEEDS; seed++)
        assert_true(run(seed, ALL_RULES));
}

/* A hundred entries stay, which hide the others, and the host lists two hundred at most. Later it
 * lists them all by itself. */
static void test_a_host_that_refuses_long_lists(void **state)
{
    static struct world world;
    (void)state;
    world =
        (struct world){.random = 1, .longest = 200 * 1000, .limit_max = 200, .bad_percent = 100};
    elect(&world);
    for (int i = 0; i < 100; i++)
        arrive(&world);
    world.bad_percent = 0;
    arrive(&world);
    for (int i = 0; i < 5; i++)
        poll(&world);
    assert_true(is_right(&world));
    world.limit_max = 100;
    for (int i = 0; i < 100; i++)
        world.entries[i].there = false;
    arrive(&world);
    for (int i = 0; i < 5; i++)
        poll(&world);
    assert_false(world.entries[101].there);
    origin_close(&world.origin);
}

static void test_entries_that_outlive_their_delete_are_told_and_hide_no_other(void **state)
{
    static const struct attempt not_found = {.class = ATTEMPT_HTTP_4XX, .status = 404};
    static const struct attempt *const answers[] = {&not_found, &answered};
    static struct world world;
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        world = (struct world){.random = 1, .longest = 200 * 1000, .pretends = answers[i]};
        elect(&world);
        while (world.entry_count < 150)
            arrive(&world);
        for (int polls = 0; polls < 4; polls++)
            poll(&world);
        assert_int_equal(world.now_ms, 2 * ORIGIN_POLL_MS);
        assert_int_equal(world.entries[149].published[0], 1);
        assert_int_equal(world.origin.waiting, 150);
        assert_non_null(strstr(world.origin.last_error, "to DELETE http://app/messages/0/"));
        world.pretends = NULL;
        poll(&world);
        poll(&world);
        assert_true(is_right(&world));
        assert_string_equal(world.origin.last_error, "");
        origin_close(&world.origin);
    }
}

static void expect_red(enum rule off)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        if (!run(seed, off))
            return;
    fail_msg("no seed went red without rule %d", off);
}

static void test_each_rule_is_needed(void **state)
{
    (void)state;
    expect_red(WITHOUT_KEYS);
    expect_red(WITHOUT_COMMIT);
    expect_red(WITHOUT_COMPLETE_LISTS);
}

/* ---- Answers of all kinds ---- */

/* Polls once; returns the action that follows the answer. */
static enum origin_action receive(struct origin *origin, const char *answer)
{
    origin_open(origin, slice_text("http://app/messages?for=us"), slice_text("app"), 1000);
    assert_int_equal(origin_poll(origin, 1000), ORIGIN_LIST);
    assert_string_equal(encoder_text(&origin->url), "http://app/messages?for=us");
    encoder_bytes(&origin->answer, slice_text(answer));
    assert_int_equal(origin_listed(origin, &answered, false, 1000), ORIGIN_READ);
    return origin_known(origin, NULL, 0, 1000);
}

static void test_rubbish_is_told(void **state)
{
    static const struct {
        const char *answer;
        const char *words;
    } samples[] = {
        {"nul", "not a list of messages in JSON"},
        {"<html>", "not a list of messages in JSON"},
        {"{\"error\": 1}", "not a list of messages in JSON"},
        {"[1]", "an entry is not an object with id, topic and payload"},
        {"[{\"topic\": \"a\", \"payload\": 1}]", "an entry has no id"},
        {"[{\"id\": \"..\", \"topic\": \"a\", \"payload\": 1}]", "an entry has no id"},
        {"[{\"id\": 5, \"payload\": 1}]", "entry 5: topic can't be blank"},
        {"[{\"id\": 5, \"topic\": \"a\"}]", "entry 5: payload can't be blank"},
        {"[{\"id\": 5, \"topic\": \"a\", \"payload\": 1, "
         "\"attributes\": {\"n\": 1}}]",
         "entry 5: attributes.n is invalid: an attribute's value must be a string"},
        {"[{\"id\": 5, \"bulk\": true, \"payload\": 1}]",
         "entry 5: is a bulk, but its payload is not a list"},
        {"[{\"id\": 5, \"bulk\": true, \"payload\": [{\"topic\": \"a\"}, 1]}]",
         "entry 5: message 1 of 2: payload can't be blank"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        struct origin origin;
        assert_int_equal(receive(&origin, samples[i].answer), ORIGIN_WAIT);
        if (strstr(origin.last_error, samples[i].words) == NULL)
            fail_msg("%s: %s", samples[i].answer, origin.last_error);
        origin_close(&origin);
    }
}

static void test_ids_are_parts_of_a_path(void **state)
{
    struct origin origin;
    (void)state;
    assert_int_equal(receive(&origin, "[{\"id\": \"a/b c?\", \"topic\": \"a\", "
                                      "\"payload\": 1}]"),
                     ORIGIN_PUBLISH);
    origin.entry.messages[0].published = true;
    assert_int_equal(origin_published(&origin, 1000), ORIGIN_DELETE);
    assert_string_equal(encoder_text(&origin.url), "http://app/messages/a%2Fb%20c%3F/?for=us");
    origin_close(&origin);
}

/* Returns how many of the poll's entries are published, and how many deleted, at a host that does
 * not answer the DELETE of some. */
static void poll_deaf_host(struct origin *origin, const char *deaf, uint32_t *ret_published,
                           uint32_t *ret_deleted)
{
    enum origin_action action = receive(origin, "[{\"id\": 1, \"topic\": \"a\", \"payload\": 1}, "
                                                "{\"id\": 2, \"topic\": \"a\", \"payload\": 1}, "
                                                "{\"id\": 3, \"topic\": \"a\", \"payload\": 1}, "
                                                "{\"id\": 4, \"topic\": \"a\", \"payload\": 1}, "
                                                "{\"id\": 5, \"topic\": \"a\", \"payload\": 1}]");
    *ret_published = 0;
    *ret_deleted = 0;
    while (action != ORIGIN_WAIT) {
        if (action == ORIGIN_PUBLISH) {
            origin->entry.messages[0].published = true;
            ++*ret_published;
            action = origin_published(origin, 1000);
            continue;
        }
        assert_int_equal(action, ORIGIN_DELETE);
        bool answers = strchr(deaf, origin->entry.id.data[0]) == NULL;
        *ret_deleted += answers;
        action = origin_deleted(origin, answers ? &answered : &lost, 1000);
    }
}

static void test_a_delete_without_an_answer_holds_up_no_other(void **state)
{
    struct origin origin;
    uint32_t published;
    uint32_t deleted;
    (void)state;
    poll_deaf_host(&origin, "1", &published, &deleted);
    assert_int_equal(published, 5);
    assert_int_equal(deleted, 4);
    assert_int_equal(origin.failures, 0);
    assert_non_null(strstr(origin.last_error, "entry 1: it is published, but"));
    origin_close(&origin);
    poll_deaf_host(&origin, "12345", &published, &deleted);
    assert_int_equal(published, 5);
    assert_int_equal(origin.failures, 1);
    assert_int_equal(origin.waiting, 5);
    origin_close(&origin);
}

/* An id of 200 spaces is 600 bytes in a URL. */
static void test_a_url_that_is_too_long_holds_up_no_other(void **state)
{
    static char host[1600] = "http://app/";
    struct encoder answer = {0};
    struct origin origin;
    (void)state;
    memset(host + 11, 'x', sizeof host - 12);
    encoder_print(&answer,
                  "[{\"id\": \"%200s\", \"topic\": \"a\", \"payload\": 1}, "
                  "{\"id\": 2, \"topic\": \"a\", \"payload\": 1}]",
                  "");
    origin_open(&origin, slice_text(host), slice_text("app"), 1000);
    origin_poll(&origin, 1000);
    encoder_bytes(&origin.answer, encoder_slice(&answer));
    origin_listed(&origin, &answered, false, 1000);
    assert_int_equal(origin_known(&origin, NULL, 0, 1000), ORIGIN_PUBLISH);
    assert_true(slice_is(origin.entry.id, "2"));
    encoder_close(&answer);
    origin_close(&origin);
}

static void test_a_giant_bulk_is_not_read(void **state)
{
    struct encoder answer = {0};
    struct origin origin;
    (void)state;
    encoder_print(&answer, "[{\"id\": 1, \"bulk\": true, \"payload\": [0");
    for (uint32_t i = 0; i < 1000 * 1000; i++)
        encoder_bytes(&answer, slice_text(",0"));
    encoder_print(&answer, "]}, {\"id\": 2, \"topic\": \"a\", \"payload\": 1}]");
    assert_int_equal(receive(&origin, encoder_text(&answer)), ORIGIN_YIELD);
    assert_int_equal(origin_continue(&origin, 1000), ORIGIN_PUBLISH);
    origin.entry.messages[0].published = true;
    assert_int_equal(origin_published(&origin, 1000), ORIGIN_DELETE);
    assert_int_equal(origin_deleted(&origin, &answered, 1000), ORIGIN_WAIT);
    assert_string_equal(origin.last_error, "entry 1: is a bulk of more than 100,000 messages");
    encoder_close(&answer);
    origin_close(&origin);
}

static void test_failures_make_it_wait_longer(void **state)
{
    static const uint64_t seconds[] = {30, 60, 120, 240, 300, 300};
    struct origin origin;
    (void)state;
    origin_open(&origin, slice_text("http://app/"), slice_text("app"), 1000);
    for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
        origin_poll(&origin, 1000);
        assert_int_equal(origin_listed(&origin, &refused, false, 1000), ORIGIN_WAIT);
        assert_int_equal(origin.next_poll_ms, 1000 + seconds[i] * 1000);
        assert_string_equal(origin.last_error, "the answer was 500");
    }
    origin_close(&origin);
}

static void test_a_timeout_makes_it_ask_for_fewer(void **state)
{
    static const char *const urls[] = {"http://app/", "http://app/?limit=25", "http://app/?limit=6",
                                       "http://app/?limit=1", "http://app/?limit=1"};
    struct origin origin;
    (void)state;
    origin_open(&origin, slice_text("http://app/"), slice_text("app"), 1000);
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        origin_poll(&origin, 1000);
        assert_string_equal(encoder_text(&origin.url), urls[i]);
        assert_int_equal(origin_listed(&origin, &lost, false, 21000), ORIGIN_WAIT);
        assert_int_equal(origin.next_poll_ms == 1000 + ORIGIN_POLL_MS, i < 3);
    }
    /* A host that knows no limit gets none. */
    origin_poll(&origin, 1000);
    origin_listed(&origin, &invalid, false, 1000);
    origin_poll(&origin, 1000);
    assert_string_equal(encoder_text(&origin.url), urls[0]);
    origin_close(&origin);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_message_once),
        cmocka_unit_test(test_a_host_that_refuses_long_lists),
        cmocka_unit_test(test_entries_that_outlive_their_delete_are_told_and_hide_no_other),
        cmocka_unit_test(test_each_rule_is_needed),
        cmocka_unit_test(test_rubbish_is_told),
        cmocka_unit_test(test_ids_are_parts_of_a_path),
        cmocka_unit_test(test_a_delete_without_an_answer_holds_up_no_other),
        cmocka_unit_test(test_a_url_that_is_too_long_holds_up_no_other),
        cmocka_unit_test(test_a_giant_bulk_is_not_read),
        cmocka_unit_test(test_failures_make_it_wait_longer),
        cmocka_unit_test(test_a_timeout_makes_it_ask_for_fewer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
