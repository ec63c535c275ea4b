/* The ring misses no message that it claims to know, also while it is overwritten. */
#include "tests/unit/storage/fixture.h"

#include "storage/tables/recent_terms.h"

#include <pthread.h>

/* Message n has the terms n, n + 1 and n + 2, modulo HASHES. */
enum { TOPIC = 7, TERMS = 3, HASHES = 100, FIRST_ID = 500, LAST_ID = 2 * RECENT_TERMS };

struct world {
    struct recent_terms recent;
    _Atomic uint64_t last_id;
};

static void *add_all(void *argument)
{
    struct world *world = argument;
    for (uint64_t id = FIRST_ID; id <= LAST_ID; id++) {
        struct term_entry entries[TERMS];
        for (uint64_t i = 0; i < TERMS; i++)
            entries[i] = (struct term_entry){TOPIC, (uint32_t)((id + i) % HASHES), id, false};
        recent_terms_add(&world->recent, id, entries, TERMS);
        atomic_store(&world->last_id, id);
    }
    return NULL;
}

/* Returns how many messages the ring knows. */
static uint64_t check(struct world *world, uint32_t hash, uint64_t after_id)
{
    struct arena arena = {0};
    const struct recent_query query = {hash, &(uint32_t){TOPIC}, 1, after_id,
                                       atomic_load(&world->last_id)};
    struct recent_found found = recent_terms_find(&world->recent, &query, &arena);
    size_t at = 0;
    for (uint64_t id = query.last_id; id > found.after_id; id--)
        if ((hash + HASHES - id % HASHES) % HASHES < TERMS)
            assert_true(at < found.count && found.ids[at++] == id);
    assert_in_range(found.count, at, at + 1);
    arena_close(&arena);
    return query.last_id - found.after_id;
}

static void test_every_known_message_is_found_by_its_terms(void **state)
{
    struct world world = {.last_id = FIRST_ID - 1};
    uint64_t seed = random_seed(1);
    pthread_t writer;
    (void)state;
    recent_terms_open(&world.recent);
    assert_int_equal(check(&world, 0, 0), 0);
    assert_int_equal(pthread_create(&writer, NULL, add_all, &world), 0);
    while (atomic_load(&world.last_id) < LAST_ID)
        (void)check(&world, random_below(&seed, HASHES), 0);
    pthread_join(writer, NULL);
    for (uint32_t hash = 0; hash < HASHES; hash++)
        assert_int_equal(check(&world, hash, 0), RECENT_TERMS / TERMS);
    assert_int_equal(check(&world, 0, LAST_ID - 1000), 1000);
    recent_terms_close(&world.recent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_known_message_is_found_by_its_terms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
