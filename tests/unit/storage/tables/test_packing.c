/* Blocks: their frozen format, and what must hold wherever the leader packs. That no query can tell
 * is tested by the naive model (trial_step.c). */
#include "tests/unit/storage/fixture.h"

#include "storage/query/query_pack.h"
#include "storage/query/view.h"
#include "storage/repair/repair.h"
#include "storage/tables/room.h"

#include <stdio.h>

enum { NOW_MS = 1000, TOPICS = 3, MESSAGES_MAX = 20000 };

#define BYTES(text) slice_of(text, sizeof(text) - 1)

static struct {
    struct fixture fixture;
    struct encoder entry;
    struct encoder payload;
    struct view *view;
    uint64_t random;
    uint64_t last_id;
    struct sent {
        uint32_t topic_id;
        uint32_t size;
        enum { KEPT, EXPIRED, ERASED } fate;
    } sent[MESSAGES_MAX];
} world;

static uint32_t below(uint32_t limit)
{
    return random_below(&world.random, limit);
}

static void look(void)
{
    assert_int_equal(view_begin(world.fixture.store, &world.view, NULL), 0);
}

/* Returns the result of the last command. */
static struct command_result apply(struct encoder *entry)
{
    uint32_t count;
    if (entry->length == 0)
        return (struct command_result){.code = ERR_END};
    view_end(world.view);
    struct command_result *results = fixture_apply(&world.fixture, entry, &count);
    fixture_commit(&world.fixture);
    look();
    return results[count - 1];
}

static void begin(uint32_t level)
{
    memset(&world, 0, sizeof world);
    world.random = random_seed(1);
    fixture_open_at(&world.fixture, level);
    for (int i = 0; i < TOPICS; i++) {
        const struct topic_options topic = fixture_topic(&"abc"[i]);
        command_topic_create_encode(&world.entry, NOW_MS, &topic);
    }
    assert_int_equal(apply(&world.entry).code, 0);
}

static void end(void)
{
    view_end(world.view);
    encoder_close(&world.entry);
    encoder_close(&world.payload);
    fixture_close(&world.fixture);
}

static const char *payload_of(uint64_t id)
{
    world.payload.length = 0;
    encoder_print(&world.payload, "\"<%llu>%*s\"", (unsigned long long)id, (int)world.sent[id].size,
                  "");
    return encoder_text(&world.payload);
}

static void publish(uint32_t count, uint32_t size, uint32_t topics)
{
    while (count-- > 0) {
        uint64_t id = ++world.last_id;
        world.sent[id] = (struct sent){.topic_id = 1 + below(topics), .size = size};
        encode_messages(&world.entry, NOW_MS, world.sent[id].topic_id, 1, payload_of(id));
    }
    assert_int_equal(apply(&world.entry).id, world.last_id);
}

static void erase(uint64_t id, bool packs)
{
    const struct command_records records = {
        .topic_id = world.sent[id].topic_id, .kind = RECORDS_MESSAGES, .count = 1, .ids = &id};
    command_records_encode(&world.entry, COMMAND_ERASE, NOW_MS, &records);
    if (packs)
        assert_int_equal(query_pack_erased(world.view, &records, NOW_MS, &world.entry, NULL), 0);
    assert_int_equal(apply(&world.entry).code, 0);
    world.sent[id].fate = ERASED;
}

static void expire(uint32_t topic_id, uint64_t upto)
{
    const struct command_expire command = {.topic_id = topic_id, .upto = upto, .cutoff_ms = NOW_MS};
    do {
        command_expire_encode(&world.entry, NOW_MS, &command);
    } while (apply(&world.entry).count > 0);
    for (struct sent *one = world.sent; one <= world.sent + upto; one++)
        if (one->topic_id == topic_id && one->fate == KEPT)
            one->fate = EXPIRED;
}

static void find_step(uint64_t plain_id, struct encoder *out)
{
    assert_int_equal(query_pack_thin(world.view, NOW_MS, out, &(bool){false}, NULL), 0);
    assert_int_equal(query_pack_new(world.view, plain_id, 0, NOW_MS, out, NULL), 0);
}

static void pack_all(void)
{
    for (int steps = 0; find_step(UINT64_MAX, &world.entry), world.entry.length > 0; steps++) {
        assert_true(steps < 100);
        assert_int_equal(apply(&world.entry).code, 0);
    }
}

static bool is_readable(uint64_t id)
{
    struct message message;
    if (view_message(world.view, id, NULL, &message, NULL) != 0)
        return false;
    assert_true(slice_equal(message.payload, slice_text(payload_of(id))));
    return true;
}

static uint64_t rows(enum database database)
{
    uint64_t count = 0;
    assert_int_equal(record_count(&world.view->transaction, database, &count, NULL), 0);
    return count;
}

/* Checks the tables against the runs, and every text in every block. Returns the plain runs. */
static uint32_t check_runs(void)
{
    struct transaction *transaction = &world.view->transaction;
    struct body_reader reader;
    struct packing_row row;
    uint64_t thin = rows(DATABASE_THIN);
    uint32_t plain = 0;
    assert_int_equal(packing_get(transaction, &row, NULL), 0);
    assert_int_equal(body_reader_open(transaction, &reader, NULL), 0);
    for (int rc = body_run_from(&reader, 0, NULL); rc == 0; rc = body_run_next(&reader, NULL)) {
        struct block_account account = body_run_account(&reader);
        struct draft draft = {0};
        row.message_bytes -= account.message_bytes;
        row.block_bytes -= account.block_bytes;
        thin -= account.thin;
        plain += reader.run.form != RUN_PACKED;
        if (reader.run.form != RUN_PLAIN && body_run_draft(&reader, NULL, 0, &draft, NULL) == 0)
            for (const char *at = encoder_text(&transaction->unpacked.payloads);
                 (at = strchr(at, '<')) != NULL;)
                assert_int_not_equal(world.sent[strtoull(++at, NULL, 10)].fate, ERASED);
        draft_close(&draft);
    }
    body_reader_close(&reader);
    assert_int_equal(row.message_bytes | row.block_bytes | thin, 0);
    return plain;
}

static void check_all(void)
{
    (void)check_runs();
    for (uint64_t id = 1; id <= world.last_id; id++)
        assert_int_equal(is_readable(id), world.sent[id].fate == KEPT);
    assert_int_equal(verify_all(world.view, &(struct verify_report){0}, NULL), 0);
}

/* ---- The format ---- */

/* The payloads of messages 1 and 3, in a raw block of zstd, and as its version 1.5.4 packs them. */
#define SPACES "                              "
#define PAYLOAD(id) "\"<" #id ">" SPACES "\""
#define RAW_FRAME "\x28\xb5\x2f\xfd\x20\x46\x31\x02\0" PAYLOAD(1) PAYLOAD(3)
#define FRAME                                                                                      \
    "\x28\xb5\x2f\xfd\x20\x46\xa5\x00\x00\x60\x22\x3c\x31\x3e\x20\x22\x22\x3c\x33\x3e\x20\x22\x02" \
    "\x00\xe0\x2e\x37\xd0\x02"
#define HEAD "\xe8\3\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\x23\0\0\0"

static void begin_with_gap(uint32_t level)
{
    begin(level);
    publish(3, sizeof SPACES - 1, 1);
    erase(2, false);
}

static int pack_with(uint8_t messages, struct slice frame)
{
    const struct command_pack pack = {1, 4, 1, &(struct packed_block){messages, frame}};
    command_pack_encode(&world.entry, NOW_MS, &pack);
    return apply(&world.entry).code;
}

static void expect_row(int database, struct slice key, struct slice expected)
{
    struct slice content;
    assert_int_equal(
        record_get(&world.view->transaction, (enum database)database, key, &content, NULL), 0);
    assert_int_equal(content.length, expected.length);
    assert_memory_equal(content.data, expected.data, expected.length);
}

static void test_blocks_and_their_tables_are_frozen(void **state)
{
    (void)state;
    begin_with_gap(FEATURE_LEVEL_BLOCKS);
    assert_int_equal(pack_with(2, BYTES(RAW_FRAME)), 0);
    expect_row(2, BYTES("\0\0\0\0\0\0\0\1"),
               BYTES("\3\0\1\0"
                     "\x3b\0\0\0\x3b\0\0\0\x76\0\0\0"
                     "\x18\0\0\0\x18\0\0\0\x30\0\0\0"
                     "\x4f\0\0\0" HEAD HEAD RAW_FRAME));
    expect_row(38, BYTES("state"), BYTES("\4\0\0\0\0\0\0\0\x76\0\0\0\0\0\0\0\x9f\0\0\0\0\0\0\0"));
    assert_int_equal(pack_with(2, BYTES(FRAME)), 0);
    check_all();
    erase(1, false);
    expect_row(2, BYTES("\0\0\0\0\0\0\0\3"),
               BYTES("\1\0\2\0\x3b\0\0\0\x18\0\0\0\x23\0\0\0" HEAD PAYLOAD(3)));
    expect_row(37, BYTES("\0\0\0\0\0\0\0\3"), BYTES(""));
    end();
}

static void test_apply_takes_only_one_frame_of_exactly_the_payloads(void **state)
{
    const struct slice wrong[] = {
        BYTES(""),
        BYTES("\x28\xb5\x2f\xfd\x20\x46\x31\x02\0" PAYLOAD(1) PAYLOAD(2)),
        BYTES("\x28\xb5\x2f\xfd\0\0\x31\x02\0" PAYLOAD(1) PAYLOAD(3)), /* It states no size. */
        BYTES(FRAME "\x50\x2a\x4d\x18\3\0\0\0<2>"),                    /* A skippable frame. */
        slice_of(FRAME, sizeof FRAME - 2),
    };
    (void)state;
    begin_with_gap(FEATURE_LEVEL_BLOCKS);
    struct state_hash hash = store_state_hash(world.fixture.store);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(pack_with(2, wrong[i]), ERR_STALE);
    assert_int_equal(pack_with(0, BYTES(FRAME)), ERR_STALE);
    assert_int_equal(pack_with(3, BYTES(FRAME)), ERR_STALE);
    assert_int_equal(pack_with(1, BYTES("\x28\xb5\x2f\xfd\x20\x23\x19\1\0" PAYLOAD(1))), ERR_STALE);
    assert_true(state_hash_equal(hash, store_state_hash(world.fixture.store)));
    end();
    begin_with_gap(FEATURE_LEVEL_BLOCKS - 1);
    assert_int_equal(pack_with(2, BYTES(FRAME)), ERR_INVALID);
    end();
}

static void test_a_wrong_size_allocates_nothing(void **state)
{
    struct block_cache cache = {0};
    (void)state;
    assert_int_equal(block_unpack(&cache, BYTES(FRAME), BLOCK_BYTES_MAX), ERR_CORRUPT);
    assert_int_equal(block_unpack(&cache, BYTES("\x28\xb5\x2f\xfd\xa0\0\0\0\x40\1\0\0"), 1 << 30),
                     ERR_CORRUPT);
    assert_null(cache.context);
    assert_null(cache.payloads.data);
}

/* ---- Laws ---- */

/* A step is applied some commands after it was found, and an erasure may lose its leader. */
static void test_steps_at_random_places_change_no_message_and_keep_no_erased_text(void **state)
{
    struct encoder step = {0};
    (void)state;
    begin(FEATURE_LEVEL_KNOWN);
    publish(100, 10, TOPICS);
    for (int i = 1; i <= 400; i++) {
        uint64_t id = world.last_id - below(below(2) ? 100 : (uint32_t)world.last_id);
        uint32_t choice = below(10);
        if (choice < 3)
            publish(1 + below(40), below(below(10) == 0 ? 50000 : 1000), TOPICS);
        else if (choice < 6 && world.sent[id].fate == KEPT)
            erase(id, below(2) == 0);
        else if (choice == 6)
            expire(1 + below(TOPICS - 1), id);
        else if (apply(&step).code != 0)
            find_step(id, &step);
        if (i % 20 == 0)
            check_all();
    }
    pack_all();
    assert_int_equal(check_runs() + rows(DATABASE_THIN), 0);
    for (uint32_t topic_id = 1; topic_id <= TOPICS; topic_id++) {
        expire(topic_id, world.last_id);
        check_all();
    }
    assert_int_equal(rows(DATABASE_MESSAGE) + rows(DATABASE_CHUNK) + rows(DATABASE_GONE), 0);
    encoder_close(&step);
    end();
}

static void harm(enum database database)
{
    uint32_t number = below((uint32_t)rows(database));
    view_end(world.view);
    store_close(world.fixture.store);
    world.fixture.store = NULL;
    assert_true(fixture_damage(&world.fixture, database, number, FIXTURE_ONE_BYTE));
}

/* Returns the number of lost messages, all of which the repair must name. */
static uint32_t harm_and_repair(enum database database)
{
    const struct store_options options = {.map_bytes = FIXTURE_MAP_BYTES};
    struct encoder losses = {0};
    uint32_t lost = 0;
    harm(database);
    assert_int_equal(
        store_repair(world.fixture.directory, &options, &(struct repair_report){0}, &losses, NULL),
        0);
    fixture_reopen(&world.fixture);
    look();
    for (char *at = (char *)encoder_text(&losses); (at = strstr(at, "ids ")) != NULL;) {
        uint64_t id = strtoull(at + strlen("ids "), &at, 10);
        for (uint64_t last = strtoull(at + strlen(" to "), &at, 10); id <= last; id++, lost++)
            world.sent[id].fate = EXPIRED;
    }
    for (uint64_t id = 1; id <= world.last_id; id++)
        assert_int_equal(is_readable(id), world.sent[id].fate == KEPT);
    encoder_close(&losses);
    return lost;
}

static void test_a_damaged_block_loses_at_most_64_messages_and_its_tables_none(void **state)
{
    static const enum database databases[] = {DATABASE_MESSAGE, DATABASE_CHUNK, DATABASE_GONE,
                                              DATABASE_THIN, DATABASE_PACKING};
    (void)state;
    for (size_t i = 0; i < sizeof databases / sizeof *databases; i++) {
        begin(FEATURE_LEVEL_KNOWN);
        publish(1000, 100, TOPICS);
        pack_all();
        erase(900, false); /* Unpacked, it takes several chunks. */
        expire(1, 500);
        struct state_hash hash = store_state_hash(world.fixture.store);
        uint32_t lost = harm_and_repair(databases[i]);
        if (damage_is_in_message(databases[i]))
            assert_in_range(lost, 1, 64);
        else
            assert_true(state_hash_equal(hash, store_state_hash(world.fixture.store)));
        (void)check_runs();
        pack_all();
        end();
    }
}

static void test_packing_passes_only_the_runs_that_are_damaged_or_too_large(void **state)
{
    struct encoder step = {0};
    (void)state;
    begin(FEATURE_LEVEL_KNOWN);
    for (int i = 0; i < 10; i++)
        publish(10, 1000, TOPICS);
    find_step(UINT64_MAX, &step); /* As by a leader without the damage. */
    harm(DATABASE_CHUNK);
    fixture_reopen(&world.fixture);
    look();
    assert_int_equal(apply(&step).code, ERR_STALE);
    assert_true(store_damage(world.fixture.store, NULL));
    publish(1, BLOCK_BYTES_MAX, TOPICS);
    publish(2, BLOCK_BYTES_MAX - 100, TOPICS);
    pack_all();
    assert_int_equal(check_runs(), 2);
    assert_true(is_readable(101) && is_readable(102) && is_readable(103));
    encoder_close(&step);
    end();
}

static void test_a_repair_leaves_no_chunk_of_a_lost_run(void **state)
{
    (void)state;
    begin(FEATURE_LEVEL_KNOWN);
    publish(20, 1000, TOPICS);
    assert_int_not_equal(rows(DATABASE_CHUNK), 0);
    assert_int_equal(harm_and_repair(DATABASE_MESSAGE), 20);
    assert_int_equal(rows(DATABASE_CHUNK), 0);
    end();
}

/* ---- Budgets ---- */

struct spent {
    uint64_t parsed;
    uint64_t work;
};

/* Returns what retention and a quota count for topic 1, whose filter selects every payload. */
static struct spent examine(void)
{
    struct expired expired[EXPIRE_MAX + 1];
    struct expiry_publisher publisher = {
        .id = 1,
        .progress = &(struct progress){.next = 1},
        .filter = filter_of_stored(slice_text("{\"payload\":{\"\":{\"not\":0}}}"))};
    struct expiry expiry = {.topic_id = 1,
                            .upto = UINT64_MAX,
                            .kind = EXPIRY_SETTLED,
                            .publishers = &publisher,
                            .publisher_count = 1,
                            .bytes_max = UINT64_MAX,
                            .parsed_max = UINT64_MAX,
                            .level = FEATURE_LEVEL_KNOWN,
                            .expired = expired};
    struct room room = {.purpose = ROOM_STEP,
                        .topic_id = 1,
                        .topic = &(struct topic_row){.bytes = 1000},
                        .limit = 1000,
                        .when_full = WHEN_FULL_FORGET_SETTLED,
                        .publishers = &publisher,
                        .publisher_count = 1,
                        .work_max = UINT32_MAX};
    assert_int_equal(expiry_scan(&world.view->transaction, &expiry, NULL), 0);
    assert_int_equal(room_plan(&world.view->transaction, &room, NULL), 0);
    room_close(&room);
    filter_unref(publisher.filter);
    return (struct spent){expiry.parsed, room.work};
}

/* The results of apply depend on these numbers. */
static void test_unpacking_counts_as_work_whatever_is_cached(void **state)
{
    (void)state;
    begin(FEATURE_LEVEL_KNOWN);
    publish(8, 4096 - 5, 1);
    struct spent plain = examine();
    pack_all();
    for (int cached = 0; cached < 2; cached++) {
        struct spent packed = examine();
        assert_int_equal(packed.parsed - plain.parsed, 8192);
        assert_int_equal(packed.work - plain.work, 32);
    }
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocks_and_their_tables_are_frozen),
        cmocka_unit_test(test_apply_takes_only_one_frame_of_exactly_the_payloads),
        cmocka_unit_test(test_a_wrong_size_allocates_nothing),
        cmocka_unit_test(test_steps_at_random_places_change_no_message_and_keep_no_erased_text),
        cmocka_unit_test(test_a_damaged_block_loses_at_most_64_messages_and_its_tables_none),
        cmocka_unit_test(test_packing_passes_only_the_runs_that_are_damaged_or_too_large),
        cmocka_unit_test(test_a_repair_leaves_no_chunk_of_a_lost_run),
        cmocka_unit_test(test_unpacking_counts_as_work_whatever_is_cached),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
