/* The cache of the newest messages, over all topics. */
#include "src/delivery/scheduler/message_cache.h"

#include "src/delivery/common/backoff.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { BYTES_MAX = 100000, PAYLOAD_MAX = 4000 };

static void add(struct message_cache *cache, struct cached_topic *topic, uint64_t position,
                size_t size)
{
    static uint8_t bytes[PAYLOAD_MAX];
    struct message message = {.id = position, .payload = slice_of(bytes, size)};
    message_cache_add(cache, topic, shared_message_new(position, &message));
}

static void test_messages_are_found_by_position(void **state)
{
    (void)state;
    struct message_cache cache;
    struct cached_topic topic = {0};
    struct shared_message *found[8];
    message_cache_init(&cache, BYTES_MAX);
    for (uint64_t position = 10; position <= 200; position += 10)
        add(&cache, &topic, position, 10);
    assert_true(message_cache_covers(&topic, 10));
    assert_false(message_cache_covers(&topic, 9));
    assert_int_equal(message_cache_find(&topic, 55, found, 8), 8);
    assert_int_equal(found[0]->position, 60);
    assert_int_equal(found[7]->position, 130);
    assert_int_equal(message_cache_find(&topic, 195, found, 8), 1);
    assert_int_equal(message_cache_find(&topic, 201, found, 8), 0);
    message_cache_drop(&cache, &topic);
    assert_false(message_cache_covers(&topic, 10));
    assert_int_equal(cache.bytes, 0);
}

static void test_only_unread_messages_fill_the_cache(void **)
{
    struct message_cache cache;
    struct cached_topic topic = {};
    struct shared_message *unread;
    message_cache_init(&cache, BYTES_MAX);
    for (uint64_t position = 1; position <= 50; position++)
        add(&cache, &topic, position, 1000);
    assert_int_equal(message_cache_find(&topic, 20, &unread, 1), 1);
    unread->unread = 1;
    message_cache_trim(&cache);
    assert_true(message_cache_covers(&topic, 20) && !message_cache_covers(&topic, 19));
    unread->unread = 0;
    message_cache_trim(&cache);
    assert_true(message_cache_covers(&topic, 48) && cache.bytes < BYTES_MAX / 10);
    message_cache_drop(&cache, &topic);
}

/* The limit counts all topics together; the oldest message of all is evicted. */
static void test_the_oldest_message_is_evicted(void **state)
{
    (void)state;
    struct message_cache cache;
    struct cached_topic topics[3] = {{0}};
    uint64_t random = 11;
    uint64_t oldest = UINT64_MAX;
    uint32_t left = 0;
    message_cache_init(&cache, BYTES_MAX);
    for (uint64_t position = 1; position < 5000; position++) {
        add(&cache, &topics[random_next(&random) % 3], position,
            random_next(&random) % PAYLOAD_MAX);
        assert_true(cache.bytes <= BYTES_MAX);
        if (position % 701 == 0) /* Long before the end. */
            message_cache_drop(&cache, &topics[random_next(&random) % 3]);
    }
    for (int i = 0; i < 3; i++) {
        struct shared_message *found[100];
        uint32_t count = message_cache_find(&topics[i], 0, found, 100);
        assert_int_equal(count, topics[i].count);
        for (uint32_t k = 1; k < count; k++)
            assert_true(found[k - 1]->position < found[k]->position);
        if (count > 0 && found[0]->position < oldest)
            oldest = found[0]->position;
        left += count;
    }
    assert_int_equal(oldest, 5000 - left);
    for (int i = 0; i < 3; i++)
        message_cache_drop(&cache, &topics[i]);
    assert_int_equal(cache.bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_are_found_by_position),
        cmocka_unit_test(test_only_unread_messages_fill_the_cache),
        cmocka_unit_test(test_the_oldest_message_is_evicted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
