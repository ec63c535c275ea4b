/* Tests when tokens are fetched, on a simulated clock. */
#include "src/targets/tokens/token_cache.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct token_cache cache;
static uint64_t now_ms;

static int set_up(void **state)
{
    (void)state;
    token_cache_close(&cache);
    now_ms = 5;
    return 0;
}

static void expect(enum token_state wanted, bool fetches)
{
    bool must_fetch = !fetches;
    assert_int_equal(token_cache_use(&cache, now_ms, &must_fetch), wanted);
    assert_int_equal(must_fetch, fetches);
}

static void put(const char *token, uint64_t seconds)
{
    token_cache_put(&cache, slice_text(token), seconds, now_ms);
}

static void test_one_fetch_for_all(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    expect(TOKEN_AWAITED, false);
    now_ms += 1000000;
    expect(TOKEN_AWAITED, false);
    put("a", 3600);
    expect(TOKEN_READY, false);
    assert_string_equal(cache.header, "authorization: Bearer a");
}

static void test_renewed_while_it_is_used(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 3600);
    now_ms += 3375 * 1000 - 1;
    expect(TOKEN_READY, false);
    now_ms += 1; /* 225 seconds before its end. */
    expect(TOKEN_READY, true);
    expect(TOKEN_READY, false);
    now_ms += 225 * 1000 - 1;
    expect(TOKEN_READY, false);
    now_ms += 1;
    expect(TOKEN_AWAITED, false);
    put("b", 3600);
    expect(TOKEN_READY, false);
    assert_string_equal(cache.header, "authorization: Bearer b");
}

static void test_short_lives(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 60);
    now_ms += 44999;
    expect(TOKEN_READY, false);
    now_ms += 1;
    expect(TOKEN_READY, true);
}

/* The old token is used as long as it is valid, whatever the renewal does. */
static void test_failed_renewal(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 100);
    now_ms += 75000;
    expect(TOKEN_READY, true);
    token_cache_fail(&cache, now_ms);
    expect(TOKEN_READY, false);
    now_ms += 2000;
    expect(TOKEN_READY, true);
    token_cache_fail(&cache, now_ms);
    now_ms += 22999; /* It has expired a moment ago. */
    now_ms += 1;
    expect(TOKEN_AWAITED, true);
    token_cache_fail(&cache, now_ms);
    expect(TOKEN_MISSING, false);
}

static void test_backoff(void **state)
{
    static const uint64_t waits_ms[] = {2000, 4000, 8000, 16000, 32000, 60000, 60000};
    (void)state;
    expect(TOKEN_AWAITED, true);
    for (size_t i = 0; i < sizeof waits_ms / sizeof *waits_ms; i++) {
        token_cache_fail(&cache, now_ms);
        expect(TOKEN_MISSING, false);
        now_ms += waits_ms[i] - 1;
        expect(TOKEN_MISSING, false);
        now_ms += 1;
        expect(TOKEN_AWAITED, true);
    }
    put("a", 60);
    now_ms += 60000;
    expect(TOKEN_AWAITED, true);
    token_cache_fail(&cache, now_ms);
    now_ms += 2000; /* Success has ended the backoff. */
    expect(TOKEN_AWAITED, true);
}

static void test_refused_token(void **state)
{
    const char *old = "authorization: Bearer a";
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 3600);
    assert_true(token_cache_refused(&cache, old, now_ms));
    expect(TOKEN_AWAITED, true);
    /* Others were on their way with it. */
    assert_true(token_cache_refused(&cache, old, now_ms));
    expect(TOKEN_AWAITED, false);
    put("b", 3600);
    assert_true(token_cache_refused(&cache, old, now_ms));
    expect(TOKEN_READY, false);
}

/* A target that refuses every token causes a fetch in ten seconds. */
static void test_refused_again_and_again(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 3600);
    assert_true(token_cache_refused(&cache, cache.header, now_ms));
    expect(TOKEN_AWAITED, true);
    put("b", 3600);
    now_ms += 9999;
    assert_false(token_cache_refused(&cache, cache.header, now_ms));
    expect(TOKEN_READY, false);
    now_ms += 1;
    assert_true(token_cache_refused(&cache, cache.header, now_ms));
    expect(TOKEN_AWAITED, true);
}

/* Google's metadata server gives the old token until it has renewed it. */
static void test_the_same_token_again(void **state)
{
    (void)state;
    expect(TOKEN_AWAITED, true);
    put("a", 100);
    now_ms += 90000;
    expect(TOKEN_READY, true);
    put("a", 10);
    now_ms += 9999;
    expect(TOKEN_READY, false);
    now_ms += 1;
    expect(TOKEN_AWAITED, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_one_fetch_for_all, set_up),
        cmocka_unit_test_setup(test_renewed_while_it_is_used, set_up),
        cmocka_unit_test_setup(test_short_lives, set_up),
        cmocka_unit_test_setup(test_failed_renewal, set_up),
        cmocka_unit_test_setup(test_backoff, set_up),
        cmocka_unit_test_setup(test_refused_token, set_up),
        cmocka_unit_test_setup(test_refused_again_and_again, set_up),
        cmocka_unit_test_setup(test_the_same_token_again, set_up),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    token_cache_close(&cache);
    return failed;
}
