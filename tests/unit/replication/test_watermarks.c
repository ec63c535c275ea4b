/* A store that publishing has filled still has space for all deliveries. */
#include "src/replication/watermarks.h"

#include "base/bounds.h"
#include "base/process.h"
#include "storage/model/command.h"
#include "storage/model/feature_level.h"
#include "tests/temporary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

enum { MIB = 1 << 20, AT_ONCE = 1000, PUBLISHERS = 2 };
static const uint64_t GIB = UINT64_C(1) << 30;

static const struct watermarks limits = {.store_bytes_max = 16 * MIB, .free_bytes_min = 128 * MIB};

struct world {
    char directory[64];
    struct store *store;
    struct encoder entry;
    uint64_t index;
};

static void expect_ok(int rc, const struct error *error)
{
    if (rc != 0)
        fail_msg("%s", error->text);
}

static void apply(struct world *world)
{
    struct arena arena = {0};
    struct command_result *results;
    struct error error = {0};
    uint32_t count;
    expect_ok(store_apply(world->store, ++world->index, encoder_slice(&world->entry), &arena,
                          &results, &count, &error),
              &error);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(results[i].code, 0);
    expect_ok(store_commit(world->store, &error), &error);
    arena_close(&arena);
    world->entry.length = 0;
}

static void world_open(struct world *world)
{
    static const char *const targets[PUBLISHERS] = {"http://a/", "http://b/"};
    struct store_options options = {.map_bytes = watermarks_map_bytes(limits.store_bytes_max)};
    struct topic_options topic = {.name = slice_text("orders"),
                                  .origin_host = slice_text("origin")};
    struct error error = {0};
    *world = (struct world){0};
    assert_true(temporary_directory(world->directory, sizeof world->directory));
    expect_ok(store_open(world->directory, &options, &world->store, &error), &error);
    command_level_encode(&world->entry, 1, &(struct command_level){.level = FEATURE_LEVEL_KNOWN});
    command_topic_create_encode(&world->entry, 1, &topic);
    for (int i = 0; i < PUBLISHERS; i++) {
        struct command_publisher_create create = {
            .topic_id = 1, .options = {.target = slice_text(targets[i]), .type = PUBLISHER_HTTP}};
        command_publisher_create_encode(&world->entry, 1, &create);
    }
    apply(world);
}

static void world_close(struct world *world)
{
    static const char *const names[] = {"data.mdb", "lock.mdb"};
    char path[100];
    store_close(world->store);
    encoder_close(&world->entry);
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof path, "%s/%s", world->directory, names[i]);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(world->directory), 0);
}

static const char *problem(struct world *world)
{
    struct writer_statistics now = {.disk_free_bytes = UINT64_C(1) << 40,
                                    .backlog = store_backlog(world->store)};
    struct error error = {0};
    expect_ok(store_space(world->store, &now.space, &error), &error);
    return watermarks_reason(&now, &limits);
}

static void publish(struct world *world)
{
    struct message message = {.topic_id = 1, .payload = slice_text("1")};
    size_t begun = command_messages_begin(&world->entry, 1, AT_ONCE);
    for (int i = 0; i < AT_ONCE; i++)
        message_encode(&world->entry, &message);
    command_end(&world->entry, begun);
    apply(world);
}

static void deliver(struct world *world, uint64_t first)
{
    uint64_t positions[AT_ONCE];
    struct outcome outcomes[AT_ONCE] = {0};
    for (uint32_t i = 0; i < AT_ONCE; i++) {
        positions[i] = first + i;
        outcomes[i].position = first + i;
        outcomes[i].state = DELIVERY_DELIVERED;
    }
    for (uint32_t id = 1; id <= PUBLISHERS; id++) {
        struct command_grant grant = {.publisher_id = id,
                                      .from = first,
                                      .upto = first + AT_ONCE - 1,
                                      .examined = AT_ONCE,
                                      .open = positions,
                                      .open_count = AT_ONCE};
        struct command_outcomes settled = {
            .publisher_id = id, .count = AT_ONCE, .outcomes = outcomes};
        command_grant_encode(&world->entry, 1, &grant);
        command_outcomes_encode(&world->entry, 1, &settled);
    }
    apply(world);
}

static void test_a_full_store_goes_on_delivering(void **state)
{
    struct world world;
    uint64_t published = 0;
    (void)state;
    world_open(&world);
    for (; problem(&world) == NULL; published += AT_ONCE)
        publish(&world);
    assert_true(published > 100 * AT_ONCE);
    for (uint64_t first = 1; first < published; first += AT_ONCE)
        deliver(&world, first);
    assert_int_equal(store_backlog(world.store), 0);
    world_close(&world);
}

/* These messages were accepted before the store was seen to be full. */
static void test_full_store_takes_commands_in_flight(void **state)
{
    static uint8_t payload[MIB];
    const struct message message = {.topic_id = 1, .payload = slice_of(payload, MIB)};
    const size_t on_its_way = BOUND_PROPOSAL_BYTES + BOUND_APPLY_BYTES + BOUND_ENTRY_BYTES_MAX;
    struct world world;
    (void)state;
    world_open(&world);
    while (problem(&world) == NULL)
        publish(&world);
    for (size_t taken = 0; taken < on_its_way; taken += 16 * MIB) {
        size_t begun = command_messages_begin(&world.entry, 1, 16);
        for (int i = 0; i < 16; i++)
            message_encode(&world.entry, &message);
        command_end(&world.entry, begun);
        apply(&world);
    }
    world_close(&world);
}

static void test_disk_has_space_for_the_backlog(void **state)
{
    struct writer_statistics now = {.space = {.file_bytes = 8 * MIB, .map_bytes = 64 * MIB},
                                    .disk_free_bytes = 130 * MIB};
    (void)state;
    assert_null(watermarks_reason(&now, &limits));
    assert_int_equal(watermarks_room(&now, &limits), 2 * MIB + 1);
    now.backlog = 100 * 1000;
    assert_non_null(watermarks_reason(&now, &limits));
    assert_int_equal(watermarks_room(&now, &limits), 0);
    now.space.reusable_bytes = 8 * MIB;
    assert_null(watermarks_reason(&now, &limits));
    assert_true(watermarks_room(&now, &limits) > 0);
    /* State after retention has freed pages of a store on a full disk. */
    now.backlog = 0;
    now.disk_free_bytes = 127 * MIB;
    assert_null(watermarks_reason(&now, &limits));
    now.space.reusable_bytes = 0;
    assert_non_null(watermarks_reason(&now, &limits));
    now.space.reusable_bytes = 100 * MIB;
    now.disk_free_bytes = 50 * MIB;
    assert_null(watermarks_reason(&now, &limits));
}

/* The process may have less address space than the default map takes. */
static void test_the_map_fits_the_address_space(void **state)
{
    (void)state;
    struct rlimit before;
    struct error error;
    uint64_t bytes = 0;
    expect_ok(watermarks_find_map(8 * GIB, &bytes, &error), &error);
    assert_int_equal(bytes, watermarks_map_bytes(8 * GIB));
    /* A sanitizer takes terabytes for itself. */
    if (process_measure().virtual_bytes > GIB)
        skip();
    getrlimit(RLIMIT_AS, &before);
    struct rlimit limit = before;
    limit.rlim_cur = 512 * GIB; /* 39 bits, as on a Raspberry Pi 4. */
    if (setrlimit(RLIMIT_AS, &limit) != 0)
        skip();
    int twice = watermarks_find_map(64 * GIB, &bytes, &error);
    int none = watermarks_find_map(512 * GIB, &bytes, &error);
    setrlimit(RLIMIT_AS, &before);
    assert_int_equal(twice, 0);
    assert_int_equal(bytes, 128 * GIB);
    assert_int_equal(none, ERR_NO_MEMORY);
    assert_non_null(strstr(error.text, "--max-store-bytes"));
}

static void test_who_pins_pages_must_end_in_time(void **state)
{
    struct writer_statistics now = {.space = {.file_bytes = 8 * MIB, .map_bytes = 64 * MIB},
                                    .disk_free_bytes = 1024 * MIB};
    (void)state;
    assert_null(watermarks_pin_reason(&now, 8 * MIB, &limits));
    assert_null(watermarks_pin_reason(&now, 1 * MIB, &limits));
    now.space.file_bytes = 15 * MIB;
    assert_null(watermarks_pin_reason(&now, 14 * MIB, &limits));
    assert_non_null(strstr(watermarks_pin_reason(&now, 8 * MIB, &limits), "--max-store-bytes"));
    /* A disk that was full before, and a little growth. */
    now.disk_free_bytes = 100 * MIB;
    assert_null(watermarks_pin_reason(&now, 14 * MIB, &limits));
    now.space.file_bytes = 100 * MIB;
    assert_non_null(strstr(watermarks_pin_reason(&now, 8 * MIB, &limits), "--min-free-bytes"));
    now.disk_free_bytes = 50 * MIB;
    assert_non_null(watermarks_pin_reason(&now, 99 * MIB, &limits));
    assert_null(watermarks_pin_reason(&now, 100 * MIB, &limits));
    /* With room for all of it. */
    static const uint64_t gib = UINT64_C(1) << 30;
    const struct watermarks large = {.store_bytes_max = 9999 * gib};
    now.disk_free_bytes = 9999 * gib;
    now.space.file_bytes = 6 * gib;
    assert_null(watermarks_pin_reason(&now, 2 * gib, &large));
    assert_non_null(strstr(watermarks_pin_reason(&now, gib, &large), "too slow"));
    now.space.file_bytes = 99 * gib;
    assert_null(watermarks_pin_reason(&now, 50 * gib, &large));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_full_store_goes_on_delivering),
        cmocka_unit_test(test_full_store_takes_commands_in_flight),
        cmocka_unit_test(test_disk_has_space_for_the_backlog),
        cmocka_unit_test(test_who_pins_pages_must_end_in_time),
        cmocka_unit_test(test_the_map_fits_the_address_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
