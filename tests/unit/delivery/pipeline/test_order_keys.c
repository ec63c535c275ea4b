/* Keys that are loaded from the store behave like keys whose events were seen, and take little
 * memory while they only wait. */
#include "src/delivery/pipeline/order.h"

#include "base/jitter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { KEYS = 40, SEEDS = 200, EVENTS = 400 };

/* Gives both orders the same random keys: one by events, and one by loading them. */
static void begin(struct order *seen, struct order *loaded, uint64_t *random)
{
    seen->stuck_blocks = loaded->stuck_blocks = random_next(random) % 2 == 0;
    for (uint64_t key = 1; key <= KEYS; key++) {
        const struct blocked_key blocked = {.key = key,
                                            .waits = (uint32_t)(random_next(random) % 3),
                                            .stuck = random_next(random) % 8 == 0};
        if (random_next(random) % 8 == 0) {
            order_opened(seen, key, 1);
            order_opened(loaded, key, 1);
        }
        for (uint32_t i = 0; i < blocked.waits; i++)
            order_waits(seen, key);
        if (blocked.stuck > 0)
            order_stuck(seen, key);
        if (blocked.waits + blocked.stuck > 0)
            order_load(loaded, &blocked);
    }
}

/* Returns the key whose parked messages the event has freed, or 0. */
static uint64_t happen(struct order *order, uint64_t key, uint64_t kind)
{
    if (kind == 0)
        order_opened(order, key, 1);
    else if (kind == 1)
        order_waits(order, key);
    else if (kind == 2 && order_key_is_held(order, key))
        order_parked(order, key, 1);
    else if (kind <= 4)
        order_ended(order, key);
    else
        order_retried(order, key);
    const struct order_key *entry = order_unpark_begin(order);
    if (entry == NULL)
        return 0;
    key = entry->key;
    order_unparked(order, key, (uint32_t)entry->parked);
    order_unpark_end(order, key);
    return key;
}

static void test_loaded_keys_are_held_and_freed_like_those_that_were_seen(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct order seen = {0};
        struct order loaded = {0};
        uint64_t random = seed;
        begin(&seen, &loaded, &random);
        for (int i = 0; i < EVENTS; i++) {
            uint64_t key = 1 + random_next(&random) % KEYS;
            uint64_t kind = random_next(&random) % 8;
            assert_int_equal(happen(&loaded, key, kind), happen(&seen, key, kind));
            for (key = 1; key <= KEYS; key++) {
                assert_int_equal(order_key_is_held(&loaded, key), order_key_is_held(&seen, key));
                assert_int_equal(order_key_waits(&loaded, key), order_key_waits(&seen, key));
            }
        }
        order_close(&seen);
        order_close(&loaded);
    }
}

static void test_a_million_waiting_keys_take_16_mib_until_the_last_is_free(void **state)
{
    enum { MANY = 1000 * 1000 };
    struct order order = {0};
    (void)state;
    for (uint64_t key = 1; key <= MANY; key++)
        order_load(&order, &(struct blocked_key){.key = key, .waits = 1});
    assert_in_range(order.capacity * sizeof *order.table +
                        order.waiting_capacity * sizeof *order.waiting,
                    1, 16 << 20);
    for (uint64_t key = 1; key <= MANY; key++) {
        order_opened(&order, key, 1);
        order_retried(&order, key);
        order_ended(&order, key);
    }
    assert_in_range(order.capacity, 0, 16);
    assert_null(order.waiting);
    order_close(&order);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_loaded_keys_are_held_and_freed_like_those_that_were_seen),
        cmocka_unit_test(test_a_million_waiting_keys_take_16_mib_until_the_last_is_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
