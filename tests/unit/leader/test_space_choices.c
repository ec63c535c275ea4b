/* Who gives way to whom, on generated disks: the leader's decisions, without a store.
 *
 * 1. A backlog that grows for ever is refused before the store is full, and a small topic never is.
 * 2. The backlog gets nine tenths of what a majority can hold, and all of it if it is alone.
 * 3. By default, history gives way before a message is refused.
 * 4. It does not give way to other files while nothing is published, nor to those of a minority.
 *    Otherwise they cost at most a fifth of the store. */
#include "tests/unit/storage/fixture.h"

#include "src/leader/disk_choice.h"
#include "src/leader/early_retention.h"
#include "src/replication/topic_share.h"

#include <sys/param.h>

enum { VOTERS_MAX = 5, SEEDS = 200, STEPS = 1000 };
static const uint64_t gib = UINT64_C(1) << 30;

enum mutant {
    NONE,
    NO_SHARE,
    ALWAYS_CONTESTED,
    OWN_ROOM_ONLY,   /* The share ignores the followers' disks. */
    NO_HAND_OVER,    /* It counts the leader's disk, although another member would take over. */
    PACKING_IGNORED, /* It compares compressed and plain bytes. */
    SHARE_MUTANTS,
    NO_EARLY = SHARE_MUTANTS,
    SMALLEST_DISK,
    FILE_IGNORED,   /* The capacity follows the free space down. */
    GROWTH_IGNORED, /* Removal begins although nothing was published. */
    START_IS_GROWTH,
    MUTANTS
};

static struct {
    enum mutant mutant;
    uint64_t random;
    struct watermarks limits;
    unsigned count;
    unsigned leader;
    uint64_t disks[VOTERS_MAX]; /* What each disk has for the store, besides its reserve. */
    uint64_t file;
    uint64_t used;
    uint64_t saved;
} world;

static uint64_t draw(uint32_t below)
{
    return random_below(&world.random, below);
}

static void begin(uint64_t seed, enum mutant mutant)
{
    /* Not every seed finds each mutant, so those have fixed ones. */
    uint64_t first = mutant == NONE ? random_seed(0) : 0;
    world = (typeof(world)){.mutant = mutant,
                            .random = first + seed,
                            .limits = {.store_bytes_max = 64 * gib, .free_bytes_min = gib}};
    world.count = 1 + 2 * (unsigned)draw(3);
    for (unsigned i = 0; i < world.count; i++)
        world.disks[i] = i > 0 && draw(2) == 0 ? world.disks[0] : (2 + draw(100)) * gib;
}

static uint64_t free_bytes(unsigned member)
{
    return MAX(world.disks[member] + gib, world.file) - world.file;
}

static struct writer_statistics statistics(unsigned member)
{
    return (struct writer_statistics){.space = {.map_bytes = 512 * gib,
                                                .file_bytes = world.file,
                                                .reusable_bytes = world.file - world.used},
                                      .disk_free_bytes = free_bytes(member),
                                      .packing.saved_bytes = world.saved};
}

static struct disk_choice choose(void)
{
    struct disk_voter voters[VOTERS_MAX];
    for (unsigned i = 0; i < world.count; i++) {
        struct writer_statistics now = statistics(i);
        uint64_t room = watermarks_room(&now, &world.limits);
        voters[i] = (struct disk_voter){.node_id = i + 1,
                                        .answers = true,
                                        .full = room == 0,
                                        .room_bytes = room,
                                        .reserve_bytes = gib};
    }
    return disk_choose(voters, world.count, world.leader + 1);
}

/* Hands over if the leader would. Returns whether all topics are refused then. */
static bool is_full(void)
{
    if (choose().next_id != 0)
        world.leader = choose().next_id - 1;
    struct writer_statistics now = statistics(world.leader);
    return watermarks_reason(&now, &world.limits) != NULL || choose().too_few;
}

static void grow(uint64_t bytes)
{
    world.used += bytes;
    world.file = MAX(world.file, world.used);
}

/* Returns how much the store takes if nothing gives way. */
static uint64_t measure_capacity(void)
{
    typeof(world) before = world;
    while (!is_full())
        grow(MAX(world.used / STEPS, gib / 16));
    uint64_t capacity = world.used;
    world = before;
    return capacity;
}

/* ---- The largest topic ---- */

static uint64_t share_bytes(bool is_contested)
{
    struct disk_choice choice = choose();
    struct writer_statistics now = statistics(world.leader);
    const struct topic_share share = {
        .is_contested =
            world.mutant == ALWAYS_CONTESTED || (is_contested && world.mutant != NO_SHARE),
        .room_bytes = world.mutant == OWN_ROOM_ONLY ? UINT64_MAX : choice.room_bytes,
        .can_hand_over = choice.can_hand_over && world.mutant != NO_HAND_OVER};
    if (world.mutant == PACKING_IGNORED)
        now.packing.saved_bytes = 0;
    return topic_share_bytes(&share, &now, &world.limits);
}

/* These return the law that is broken, or NULL. */
static const char *try_backlog(void)
{
    uint64_t capacity = measure_capacity(), step = capacity / STEPS, backlog = 0;
    uint64_t packing = draw(2) == 0 ? 1 : 2 + draw(8);
    bool is_alone = draw(4) == 0;
    while (!is_full() && backlog <= share_bytes(!is_alone)) {
        backlog += step * packing;
        world.saved += step * (packing - 1);
        grow(step);
    }
    if (is_alone)
        return is_full() ? NULL : "a topic without neighbours has not got all the space";
    if (is_full() || share_bytes(true) < backlog / 10)
        return "the backlog has stopped a small topic";
    return world.used < capacity / 10 * 9 ? "the backlog was refused too early" : NULL;
}

/* ---- History ---- */

static uint64_t default_capacity(void)
{
    struct disk_member members[VOTERS_MAX];
    struct writer_statistics now = statistics(world.leader);
    for (unsigned i = 0; i < world.count; i++)
        members[i] = (struct disk_member){.voter = true,
                                          .current = true,
                                          .total_bytes = 200 * gib,
                                          .free_bytes = free_bytes(i),
                                          .reserve_bytes = gib,
                                          .store_bytes = world.file};
    uint64_t disk =
        (world.mutant == SMALLEST_DISK ? disk_smallest : disk_of_majority)(members, world.count);
    if (world.mutant == FILE_IGNORED)
        now.space.file_bytes = 0;
    return world.mutant == NO_EARLY ? UINT64_MAX
                                    : early_default_capacity(&now, &world.limits, disk);
}

/* Does what the leader's checks and early retention do, where all messages are settled. */
static void watch(uint64_t *calm_bytes)
{
    struct writer_statistics now = statistics(world.leader);
    if (world.mutant == GROWTH_IGNORED)
        *calm_bytes = 0;
    if (early_default_is_due(calm_bytes, &now, &world.limits, default_capacity()))
        world.used = MIN(world.used, default_capacity() / 100 * EARLY_END_PERCENT);
}

static const char *try_history(void)
{
    uint64_t calm_bytes = 0;
    for (unsigned i = 1; i < world.count; i++)
        world.disks[i] = world.disks[0];
    uint64_t step = measure_capacity() / STEPS;
    uint64_t steps = STEPS / 4 + draw(3 * STEPS), hit = 1 + draw(world.count);
    bool publishes = draw(2) == 0;
    for (uint64_t i = 0; i < steps; i++, watch(&calm_bytes)) {
        if (is_full())
            return "history has kept a message out";
        grow(step);
    }
    /* A download fills the first disks, while up to a twentieth of the store is published. */
    uint64_t history = world.used, least = UINT64_MAX;
    uint64_t taken = world.disks[0] / STEPS;
    publishes &= hit > world.count / 2 || world.used < step * STEPS / 4 * 3;
    for (unsigned i = 0; i < STEPS; i++) {
        for (unsigned member = 0; member < hit; member++)
            world.disks[member] -= taken;
        if (!is_full() && publishes)
            grow(step / 20);
        if (!publishes && draw(100) == 0) /* The leader is restarted. */
            calm_bytes = world.mutant == START_IS_GROWTH ? 0 : UINT64_MAX;
        watch(&calm_bytes);
        least = MIN(least, world.used);
    }
    if (hit > world.count / 2 && publishes)
        return least < history / 100 * 79 ? "other files have taken more than a fifth" : NULL;
    return least < history ? "other files have taken history that no message needed" : NULL;
}

static void check_law(const char *(*try)(void), enum mutant first, enum mutant end)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed, NONE);
        const char *broken = try();
        if (broken != NULL)
            fail_msg("seed %u: %s", (unsigned)seed, broken);
    }
    for (enum mutant mutant = first; mutant < end; mutant++) {
        uint64_t seed = 0;
        do
            begin(++seed, mutant);
        while (seed <= SEEDS && try() == NULL);
        if (seed > SEEDS)
            fail_msg("mutant %d breaks no law", mutant);
    }
}

static void test_the_largest_topic_is_refused_first(void **)
{
    check_law(try_backlog, NONE + 1, SHARE_MUTANTS);
}

static void test_history_gives_way_to_new_messages_and_not_to_other_files(void **)
{
    check_law(try_history, SHARE_MUTANTS, MUTANTS);
}

static void test_a_tiny_disk_keeps_its_history(void **)
{
    begin(1, NONE);
    world.count = 1;
    world.disks[0] = 420 << 20;
    assert_int_equal(default_capacity(), UINT64_MAX);
    world.disks[0] = 430 << 20;
    assert_int_equal(default_capacity(), world.disks[0]);
}

/* ---- Neighbours ---- */

static bool is_contested_after(struct fixture *fixture, struct encoder *entry)
{
    struct catalog *catalog = catalog_new();
    struct view *view;
    assert_int_equal(fixture_apply_one(fixture, entry).code, 0);
    fixture_commit(fixture);
    assert_int_equal(view_begin(fixture->store, &view, NULL), 0);
    assert_int_equal(catalog_load(catalog, view, NULL), 0);
    view_end(view);
    bool is_contested = topic_share_is_contested(catalog, slice_text("events"));
    catalog_free(catalog);
    return is_contested;
}

static void test_space_is_kept_for_a_neighbour_with_messages_or_a_publisher(void **)
{
    static const char *const names[] = {"large", "events", "neighbour"};
    const struct command_publisher_create create = {.topic_id = 3,
                                                    .options = fixture_publisher("http://a")};
    for (int has_publisher = 0; has_publisher <= 1; has_publisher++) {
        struct fixture fixture;
        struct encoder entry = {};
        fixture_open(&fixture);
        for (uint32_t id = 1; id <= 3; id++) {
            struct topic_options topic = fixture_topic(names[id - 1]);
            command_topic_create_encode(&entry, 1, &topic);
            assert_false(is_contested_after(&fixture, &entry));
            if (id == 3 && has_publisher)
                command_publisher_create_encode(&entry, 1, &create);
            else
                encode_messages(&entry, 1, id, 1, "1");
            assert_int_equal(is_contested_after(&fixture, &entry), id == 3);
        }
        fixture_close(&fixture);
        encoder_close(&entry);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_largest_topic_is_refused_first),
        cmocka_unit_test(test_history_gives_way_to_new_messages_and_not_to_other_files),
        cmocka_unit_test(test_a_tiny_disk_keeps_its_history),
        cmocka_unit_test(test_space_is_kept_for_a_neighbour_with_messages_or_a_publisher),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
