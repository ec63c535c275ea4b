/* URLs as people paste them, and which of them lead to the same place. */
#include "base/bounds.h"
#include "http/rules/target.h"
#include "storage/model/target_place.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void expect(const char *text, const char *url, const char *credentials)
{
    struct arena arena = {0};
    struct target target;
    const char *fault = target_read(slice_text(text), &arena, &target);
    if (fault != NULL)
        fail_msg("refused: [%s]: %s", text, fault);
    if (!slice_is(target.url, url) || !slice_is(target.credentials, credentials))
        fail_msg("[%s] is [%.*s] with [%.*s]", text, (int)target.url.length,
                 (const char *)target.url.data, (int)target.credentials.length,
                 (const char *)target.credentials.data);
    arena_close(&arena);
}

static void test_what_is_a_url_stays(void **state)
{
    static const char *const urls[] = {"http://h",         "HTTP://Host.example:8080/a?b=c&d#e",
                                       "https://1.2.3.4/", "http://[::1]:80/x",
                                       "http://[fe80::1]", "http://a_b.svc.cluster.local./",
                                       "http://h:/",       "http://h?x=@",
                                       "http://h/a@b",     "http://h/%20%zz"};
    (void)state;
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++)
        expect(urls[i], urls[i], "");
}

static void test_what_is_pasted_becomes_one(void **state)
{
    (void)state;
    expect(" http://h/\r\n", "http://h/", "");
    expect("\xc2\xa0\xef\xbb\xbf http://h/\xe2\x80\x8b ", "http://h/", "");
    expect("127.0.0.1:8001/hook", "http://127.0.0.1:8001/hook", "");
    expect("h.example", "http://h.example", "");
    expect("[::1]:80/?a", "http://[::1]:80/?a", "");
    expect("http://h/gr\xc3\xbc\xc3\x9f"
           "e?\xc3\xa9",
           "http://h/gr%C3%BC%C3%9Fe?%C3%A9", "");
    expect("http://h/a b/{id}", "http://h/a%20b/%7Bid%7D", "");
    expect("http://user:secret@h:1/", "http://h:1/", "user:secret");
    expect("http://user:p%40%3a@ss@h/", "http://h/", "user:p@:@ss");
    expect("http://user@h/", "http://h/", "user:");
    expect("http://@h/", "http://h/", "");
}

static void test_each_fault_has_its_words(void **state)
{
    static const char *const bad[][2] = {
        {"", "begins with neither"},
        {"//h/", "begins with neither"},
        {"nowhere", "begins with neither"},
        {"http:/h", "begins with neither"},
        {"ftp://h/", "begins with neither"},
        {"mailto:me@h", "begins with neither"},
        {"javascript:alert(1)", "begins with neither"},
        {"file:///etc/passwd", "begins with neither"},
        {"http://", "host is missing"},
        {"http:///a", "host is missing"},
        {"http://:80/", "host is missing"},
        {"no url", "begins with neither"},
        {"http://h /", "host is missing"},
        {"http://h\\@x/", "host is missing"},
        {"http://[::1/", "host is missing"},
        {"http://[]/", "host is missing"},
        {"http://[::1]x/", "host is missing"},
        {"http://[1.2.3.4]/", "host is missing"},
        {"http://a..b/", "host is missing"},
        {"http://.a/", "host is missing"},
        {"http://-a/", "host is missing"},
        {"http://h%2f/", "host is missing"},
        {"http://gr\xc3\xbc\xc3\x9f"
         "e/",
         "xn--"},
        {"http://h:0/", "port"},
        {"http://h:65536/", "port"},
        {"http://h:99999/", "port"},
        {"http://h:80a/", "port"},
        {"http://h/\x01", "control"},
        {"http://h/\r\nx: y", "control"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct arena arena = {0};
        struct target target;
        const char *fault = target_read(slice_text(bad[i][0]), &arena, &target);
        if (fault == NULL || strstr(fault, bad[i][1]) == NULL)
            fail_msg("[%s]: %s", bad[i][0], fault == NULL ? "taken" : fault);
        arena_close(&arena);
    }
}

static void test_it_has_a_bound(void **state)
{
    char text[BOUND_TARGET + 2];
    (void)state;
    for (int length = BOUND_TARGET; length <= BOUND_TARGET + 1; length++) {
        struct arena arena = {0};
        struct target target;
        snprintf(text, sizeof text, "http://h/%0*d", length - 9, 0);
        assert_int_equal(target_read(slice_text(text), &arena, &target) == NULL,
                         length == BOUND_TARGET);
        arena_close(&arena);
    }
}

static bool is_same(const char *a, const char *b)
{
    struct arena arena = {0};
    bool same =
        slice_equal(target_place(slice_text(a), &arena), target_place(slice_text(b), &arena));
    arena_close(&arena);
    return same;
}

static void test_same_place(void **state)
{
    static const char *const same[][2] = {
        {"http://h/x", "HTTP://H:80/x#a"},    {"https://h", "https://h:443/"},
        {"http://h?a", "http://h:/?a"},       {"http://h/%7eme", "http://h/~me"},
        {"http://h/%c3", "http://h/%C3"},     {"http://h/%zz", "http://h/%z%7a"},
        {"http://[::1]", "http://[::1]:80/"},
    };
    static const char *const other[][2] = {
        {"http://h/x", "https://h/x"}, {"http://h:443/", "https://h/"},
        {"http://h/x", "http://h/X"},  {"http://h/x", "http://h/x/"},
        {"http://h/x", "http://h/x?"}, {"http://h/a%2fb", "http://h/a/b"},
        {"http://h/", "http://h//"},   {"http://h:81/", "http://h/"},
        {"http://h/", "http://hh/"},   {"http://h", "http://h.h"},
        {"http://s/", "https://s/"},   {"http://h/%%32%35", "http://h/%25"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        if (!is_same(same[i][0], same[i][1]))
            fail_msg("%s and %s are told apart", same[i][0], same[i][1]);
    for (size_t i = 0; i < sizeof other / sizeof *other; i++)
        if (is_same(other[i][0], other[i][1]))
            fail_msg("%s and %s are taken for one", other[i][0], other[i][1]);
}

static void test_passwords_are_masked(void **state)
{
    static const char *const samples[][2] = {
        {"https://h/a:b@c", "https://h/a:b@c"},
        {"https://u:p@ss:w@h:80/x", "https://u:***@h:80/x"},
        {"https://token@h/", "https://***@h/"},
        {"u:p@h/x", "u:***@h/x"},
        {"", ""},
    };
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
        assert_true(slice_is(target_masked(slice_text(samples[i][0]), &arena), samples[i][1]));
    arena_close(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_a_url_stays),
        cmocka_unit_test(test_what_is_pasted_becomes_one),
        cmocka_unit_test(test_each_fault_has_its_words),
        cmocka_unit_test(test_it_has_a_bound),
        cmocka_unit_test(test_same_place),
        cmocka_unit_test(test_passwords_are_masked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
