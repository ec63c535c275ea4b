/* Expiry of names, and the bound on their number. */
#include "src/targets/address/name_cache.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const struct name_addresses none = {.count = 0};

static struct name_addresses one(const char *text)
{
    struct name_addresses addresses = {.count = 1};
    addresses.at[0].v4.sin_family = AF_INET;
    assert_int_equal(inet_pton(AF_INET, text, &addresses.at[0].v4.sin_addr), 1);
    return addresses;
}

static void test_fresh_for_the_ttl(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "a.test");
    struct name_addresses address = one("192.0.2.1");
    assert_false(name_is_fresh(name, 100));
    name_answered(name, &address, 5000, 100);
    assert_true(name_is_fresh(name, 5099));
    assert_false(name_is_fresh(name, 5100));
    assert_ptr_equal(name_cache_get(&cache, "A.TEST"), name);

    name_answered(name, &address, 0, 6000);
    assert_true(name_is_fresh(name, 6000 + NAME_FRESH_MS_MIN - 1));
    name_answered(name, &address, 86400000, 6000);
    assert_false(name_is_fresh(name, 6000 + NAME_FRESH_MS_MAX));
    name_cache_close(&cache);
}

static void test_stale_while_no_server_answers(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "a.test");
    struct name_addresses address = one("192.0.2.1");
    name_unanswered(name, 50);
    assert_false(name_is_fresh(name, 50));
    name_answered(name, &address, 5000, 100);
    uint64_t now_ms = 5100;
    for (; now_ms < 100 + NAME_STALE_MS; now_ms += NAME_RETRY_MS) {
        assert_false(name_is_fresh(name, now_ms));
        name_unanswered(name, now_ms);
        assert_true(name_is_fresh(name, now_ms));
        assert_true(name_is_fresh(name, now_ms + NAME_RETRY_MS - 1));
    }
    name_unanswered(name, now_ms);
    assert_int_equal(name->addresses.count, 0);
    name_cache_close(&cache);
}

static void test_moves_are_counted(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "a.test");
    struct name_addresses first = one("192.0.2.1");
    struct name_addresses both = one("192.0.2.2");
    struct name_addresses second = both;
    both.at[both.count++] = first.at[0];
    name_answered(name, &first, 5000, 100);
    name_answered(name, &both, 5000, 6000);
    name_answered(name, &second, 5000, 12000);
    assert_int_equal(name->addresses.moves, 0);
    name_answered(name, &first, 5000, 18000);
    assert_int_equal(name->addresses.moves, 1);
    name_unanswered(name, 24000);
    assert_int_equal(name->addresses.moves, 1);
    name_cache_close(&cache);
}

static void test_a_removed_name_has_no_addresses(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "a.test");
    struct name_addresses address = one("192.0.2.1");
    name_answered(name, &address, 5000, 100);
    name_answered(name, &none, 0, 200);
    assert_false(name_is_fresh(name, 201));
    name_unanswered(name, 202);
    assert_false(name_is_fresh(name, 203));
    name_cache_close(&cache);
}

static void test_drops_the_least_recently_used(void **state)
{
    (void)state;
    struct name_cache cache;
    struct name_addresses address = one("192.0.2.1");
    char host[32];
    name_cache_init(&cache, 3);
    struct name *busy = name_cache_get(&cache, "busy.test");
    busy->lookup = busy;
    name_answered(name_cache_get(&cache, "kept.test"), &address, 5000, 100);
    for (int i = 0; i < 100; i++) {
        snprintf(host, sizeof host, "n%d.test", i);
        assert_non_null(name_cache_get(&cache, host));
        assert_true(name_is_fresh(name_cache_get(&cache, "kept.test"), 101));
        assert_int_equal(cache.count, 3);
    }
    assert_ptr_equal(name_cache_get(&cache, "busy.test"), busy);
    name_cache_get(&cache, "kept.test")->lookup = busy;
    name_cache_get(&cache, "n99.test")->lookup = busy;
    assert_null(name_cache_get(&cache, "one.more.test"));
    name_cache_close(&cache);
}

static void test_invalid_names(void **state)
{
    (void)state;
    struct name_cache cache;
    char host[NAME_SIZE + 1];
    name_cache_init(&cache, 3);
    memset(host, 'a', sizeof host);
    host[NAME_SIZE] = '\0';
    assert_null(name_cache_get(&cache, host));
    assert_null(name_cache_get(&cache, ""));
    host[NAME_SIZE - 1] = '\0';
    assert_non_null(name_cache_get(&cache, host));
    name_cache_close(&cache);
}

static void test_names_without_addresses(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "a.test");
    struct name_addresses address = one("192.0.2.1");
    assert_false(name_is_unknown(name, 100));
    name_unanswered(name, 100);
    assert_true(name_is_unknown(name, 100 + NAME_UNKNOWN_MS - 1));
    assert_false(name_is_unknown(name, 100 + NAME_UNKNOWN_MS));
    name_answered(name, &address, 5000, 200);
    assert_false(name_is_unknown(name, 201));
    name_unanswered(name, 6000); /* Its old addresses still count. */
    assert_false(name_is_unknown(name, 6001));
    name_answered(name, &none, 0, 7000);
    assert_true(name_is_unknown(name, 7001));
    name_cache_close(&cache);
}

static struct ip_address first_of(const struct name_addresses *addresses)
{
    const union name_address *order[NAME_ADDRESSES];
    struct ip_address first;
    name_addresses_order(addresses, order);
    assert_true(ip_address_of_socket(&order[0]->any, &first, NULL));
    return first;
}

/* Returns a bit for each address that comes first in a round of failures. */
static uint32_t fail_a_round(struct name_addresses *addresses, uint64_t now_ms)
{
    uint32_t turns = 0;
    for (uint32_t i = 0; i < addresses->count; i++) {
        struct ip_address failed = first_of(addresses);
        /* Requests that fail together use up one turn. */
        name_addresses_count_error(addresses, &failed, now_ms);
        name_addresses_count_error(addresses, &failed, now_ms);
        turns |= 1u << first_of(addresses).bytes[15];
    }
    return turns;
}

static void check_turns(uint32_t count, uint32_t reachable)
{
    struct name name = {.addresses = {.count = count, .errors = NAME_ERRORS_MAX}};
    struct name_addresses reversed = {.count = count};
    for (uint32_t i = 0; i < count; i++) {
        char text[32];
        struct ip_address address;
        snprintf(text, sizeof text, "192.0.2.%u", i);
        assert_true(ip_address_parse(text, &address));
        name.addresses.at[i] = reversed.at[count - 1 - i] = one(text).at[0];
        if ((reachable & 1u << i) == 0)
            name_addresses_unreachable(&name.addresses, &address, 0);
    }
    name_answered(&name, &reversed, 5000, 1);
    assert_int_equal(fail_a_round(&name.addresses, NAME_UNREACHABLE_MS - 1), reachable);
    assert_int_equal(fail_a_round(&name.addresses, NAME_UNREACHABLE_MS), (1u << count) - 1);
}

static void test_failures_give_each_reachable_address_its_turn(void **state)
{
    (void)state;
    for (uint32_t count = 1; count <= NAME_ADDRESSES; count++)
        for (uint32_t reachable = 1; reachable < 1u << count; reachable++)
            check_turns(count, reachable);
}

static void test_only_a_run_of_errors_leaves_an_address_and_a_success_returns(void **state)
{
    struct name_addresses addresses = {.count = 2,
                                       .at = {one("192.0.2.0").at[0], one("192.0.2.1").at[0]}};
    const struct ip_address used = first_of(&addresses);
    struct ip_address gone;
    (void)state;
    assert_true(ip_address_parse("192.0.2.9", &gone));
    name_addresses_worked(&addresses, &gone);
    for (uint32_t run = 2 * NAME_ERRORS_MAX; run > 0; run--) {
        for (uint32_t i = 0; i < run; i++)
            name_addresses_count_error(&addresses, &used, 0);
        assert_int_equal(first_of(&addresses).bytes[15], run >= NAME_ERRORS_MAX);
        name_addresses_end_errors(&addresses, &used);
        assert_int_equal(first_of(&addresses).bytes[15], 0);
    }
}

static void test_ipv6_counts_as_failed_until_it_works_again(void **state)
{
    (void)state;
    struct name_addresses addresses = one("192.0.2.1");
    struct ip_address v4, v6;
    assert_true(ip_address_parse("192.0.2.1", &v4) && ip_address_parse("2001:db8::1", &v6));
    name_addresses_failed(&addresses, NULL);
    name_addresses_failed(&addresses, &v4);
    name_addresses_count_error(&addresses, &v4, 0);
    assert_false(addresses.v6_has_failed);

    name_addresses_failed(&addresses, &v6);
    name_addresses_worked(&addresses, &v4);
    name_addresses_end_errors(&addresses, &v4);
    name_addresses_end_errors(&addresses, &v6); /* A late response. */
    assert_true(addresses.v6_has_failed);
    name_addresses_worked(&addresses, &v6);
    assert_false(addresses.v6_has_failed);

    name_addresses_count_error(&addresses, &v6, 0);
    assert_true(addresses.v6_has_failed);
    name_addresses_end_errors(&addresses, &v6);
    assert_false(addresses.v6_has_failed);
}

static void test_half_an_answer_keeps_only_addresses_of_the_same_full_name(void **state)
{
    (void)state;
    struct name_cache cache;
    name_cache_init(&cache, 10);
    struct name *name = name_cache_get(&cache, "orders.shop");
    const struct name_addresses v4 = one("192.0.2.1");
    const struct name_addresses v6 = {.count = 1, .at[0].v6.sin6_family = AF_INET6};
    name_found_as(name, "orders.shop.");
    name_answered(name, &v4, 5000, 100);
    name_found_as(name, "orders.shop.");
    name_half_answered(name, &v6, 200);
    assert_int_equal(name->addresses.count, 2);
    name_found_as(name, "orders.shop.svc.");
    name_half_answered(name, &v6, 300);
    assert_int_equal(name->addresses.count, 1);
    name_cache_close(&cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fresh_for_the_ttl),
        cmocka_unit_test(test_stale_while_no_server_answers),
        cmocka_unit_test(test_moves_are_counted),
        cmocka_unit_test(test_a_removed_name_has_no_addresses),
        cmocka_unit_test(test_drops_the_least_recently_used),
        cmocka_unit_test(test_invalid_names),
        cmocka_unit_test(test_names_without_addresses),
        cmocka_unit_test(test_failures_give_each_reachable_address_its_turn),
        cmocka_unit_test(test_only_a_run_of_errors_leaves_an_address_and_a_success_returns),
        cmocka_unit_test(test_ipv6_counts_as_failed_until_it_works_again),
        cmocka_unit_test(test_half_an_answer_keeps_only_addresses_of_the_same_full_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
