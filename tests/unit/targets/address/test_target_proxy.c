/* Which targets are reached without the proxy, and how its URL is read. */
#include "src/targets/address/target_proxy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* ---- Exceptions ---- */

static bool has(const char *entry, const char *host)
{
    struct no_proxy list = {.count = 1};
    struct endpoint target = {.port = 443};
    snprintf(target.host, sizeof target.host, "%s", host);
    assert_true(no_proxy_parse(entry, &list.entries[0]));
    return no_proxy_has(&list, &target);
}

static void test_a_host_and_the_names_below_it(void **state)
{
    (void)state;
    assert_true(has("example.com", "example.com"));
    assert_true(has("example.com", "EXAMPLE.com."));
    assert_true(has("Example.com.", "a.b.example.com"));
    assert_false(has("example.com", "badexample.com"));
    assert_false(has("example.com", "example.com.test"));
    assert_false(has("example.com", "com"));
}

static void test_the_names_below_alone(void **state)
{
    (void)state;
    assert_true(has(".example.com", "a.example.com"));
    assert_false(has(".example.com", "example.com"));
    assert_true(has("*.example.com", "a.example.com"));
    assert_false(has("*.example.com", "example.com"));
    assert_false(has("*.example.com", "badexample.com"));
}

static void test_addresses(void **state)
{
    (void)state;
    assert_true(has("10.0.0.0/8", "10.1.2.3"));
    assert_false(has("10.0.0.0/8", "11.1.2.3"));
    assert_true(has("127.0.0.0/8", "0x7f.1"));
    assert_true(has("127.0.0.1", "localhost"));
    assert_true(has("fd00::/8", "fd00::1"));
    assert_true(has("[::1]", "::1"));
    assert_false(has("10.0.0.0/8", "ten.example.com"));
}

static void test_everything(void **state)
{
    (void)state;
    assert_true(has("*", "example.com"));
    assert_true(has("*", "10.1.2.3"));
}

static void test_entries_that_are_none(void **state)
{
    static const char *const texts[] = {
        "",           ".", "*.", "a b",  "http://a", "a/b", "10.0.0.0/99",
        "10.0.0.1/8", "[", "[]", "a:80", "a*.com",
    };
    struct no_proxy_entry entry;
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (no_proxy_parse(texts[i], &entry))
            fail_msg("'%s' is taken", texts[i]);
}

/* ---- The URL ---- */

static void test_url_without_credentials(void **state)
{
    struct target_proxy proxy = {.needs_lookup = false};
    (void)state;
    assert_int_equal(target_proxy_set_url(&proxy, "http://proxy.test:3128", NULL), 0);
    assert_string_equal(proxy.name, "proxy.test:3128");
    assert_string_equal(proxy.user, "");
    assert_true(proxy.needs_lookup);
    assert_int_equal(target_proxy_set_url(&proxy, "http://[::1]:80/", NULL), 0);
    assert_string_equal(proxy.name, "[::1]:80");
    assert_false(proxy.needs_lookup);
}

static void test_url_with_credentials(void **state)
{
    struct target_proxy proxy = {.needs_lookup = false};
    (void)state;
    assert_int_equal(target_proxy_set_url(&proxy, "http://me:p%40s%3Aw@10.0.0.1:3128", NULL), 0);
    assert_string_equal(proxy.name, "10.0.0.1:3128");
    assert_string_equal(proxy.user, "me");
    assert_string_equal(proxy.password, "p@s:w");
}

/* A mistake changes nothing and tells no password. */
static void test_urls_that_are_none(void **state)
{
    static const char *const urls[] = {
        "me:secret@proxy.test:3128",
        "https://me:secret@proxy.test:3128",
        "http://me:secret@proxy.test",
        "http://me:secret@proxy.test:0",
        "http://me:secret@proxy.test:99999",
        "http://me:secret@proxy.test:3128/path",
        "http://me:secret@proxy.test:3128?query",
        "http://me:secret%0a@proxy.test:3128",
        "http://me:secret#1@proxy.test:3128",
        "http://me:secret/1@proxy.test:3128",
        "http://me:secret@:3128",
    };
    struct target_proxy proxy = {.needs_lookup = false};
    (void)state;
    assert_int_equal(target_proxy_set_url(&proxy, "http://old.test:1", NULL), 0);
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        struct error error = {0};
        if (target_proxy_set_url(&proxy, urls[i], &error) != ERR_INVALID)
            fail_msg("'%s' is taken", urls[i]);
        assert_null(strstr(error.text, "secret"));
        assert_string_equal(proxy.name, "old.test:1");
    }
}

static void test_what_the_proxy_takes(void **state)
{
    struct target_proxy proxy = {.needs_lookup = false};
    const struct endpoint inside = {.host = "a.inside.test", .port = 80};
    const struct endpoint outside = {.host = "outside.test", .port = 80};
    (void)state;
    assert_false(target_proxy_takes(NULL, &outside));
    assert_false(target_proxy_takes(&proxy, &outside));
    assert_true(no_proxy_parse("inside.test", &proxy.direct.entries[0]));
    proxy.direct.count = 1;
    assert_int_equal(target_proxy_set_url(&proxy, "http://proxy.test:1", NULL), 0);
    assert_true(target_proxy_takes(&proxy, &outside));
    assert_false(target_proxy_takes(&proxy, &inside));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_host_and_the_names_below_it),
        cmocka_unit_test(test_the_names_below_alone),
        cmocka_unit_test(test_addresses),
        cmocka_unit_test(test_everything),
        cmocka_unit_test(test_entries_that_are_none),
        cmocka_unit_test(test_url_without_credentials),
        cmocka_unit_test(test_url_with_credentials),
        cmocka_unit_test(test_urls_that_are_none),
        cmocka_unit_test(test_what_the_proxy_takes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
