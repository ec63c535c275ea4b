#include "src/targets/address/search_list.h"

#include "base/codec.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* `domains`: each with a space behind it. */
static void expect(struct search_sources sources, const char *domains, int ndots)
{
    static struct search_list list;
    struct encoder found = {0};
    search_list_parse(&list, &sources);
    for (int i = 0; i < list.count; i++) {
        encoder_bytes(&found, slice_text(list.domains[i]));
        encoder_bytes(&found, slice_text(" "));
    }
    assert_string_equal(encoder_text(&found), domains);
    assert_int_equal(list.ndots, ndots);
    encoder_close(&found);
}

static void expect_of_file(const char *text, const char *domains, int ndots)
{
    expect((struct search_sources){.file = slice_text(text)}, domains, ndots);
}

static void test_a_pod_searches_its_namespace_first(void **state)
{
    (void)state;
    expect_of_file("search shop.svc.cluster.local svc.cluster.local cluster.local\n"
                   "nameserver 10.96.0.10\noptions ndots:5\n",
                   "shop.svc.cluster.local svc.cluster.local cluster.local ", 5);
}

static void test_the_last_line_counts(void **state)
{
    (void)state;
    expect_of_file("search a b\ndomain c d", "c ", 1);
    expect_of_file("domain c\nsearch a b\nsearch\n", "a b ", 1);
    expect_of_file("options ndots:2 rotate\noptions edns0 ndots:0\n", "", 0);
}

static void test_comments_and_white_space_are_no_domains(void **state)
{
    (void)state;
    expect_of_file("# search x\n;search y\n\r\nsearch\ta  b # office\r\n", "a b ", 1);
    expect_of_file("search .\noptions trust-ad\n", "", 1);
    expect_of_file("", "", 1);
}

static void test_too_much_is_cut(void **state)
{
    static struct search_list list;
    struct encoder text = {0};
    (void)state;
    encoder_bytes(&text, slice_text("options ndots:99999999999999999999\nsearch "));
    for (int i = 0; i < NAME_SIZE; i++)
        encoder_bytes(&text, slice_text("x"));
    for (int i = 0; i < 2 * SEARCH_DOMAINS; i++)
        encoder_bytes(&text, slice_text(" a"));
    search_list_parse(&list, &(struct search_sources){.file = slice_text(encoder_text(&text))});
    assert_int_equal(list.count, SEARCH_DOMAINS);
    assert_string_equal(list.domains[0], "a");
    assert_int_equal(list.ndots, 15);
    encoder_close(&text);
}

static void test_variables_beat_the_file_which_beats_the_host_name(void **state)
{
    struct search_sources sources = {.host_name = slice_text("plain")};
    (void)state;
    expect(sources, "", 1);
    sources.host_name = slice_text("web1.corp.test");
    expect(sources, "corp.test ", 1);
    sources.file = slice_text("search a\noptions ndots:2");
    expect(sources, "a ", 2);
    sources.local_domain = slice_text("b c");
    sources.options = slice_text("ndots:3");
    expect(sources, "b c ", 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_pod_searches_its_namespace_first),
        cmocka_unit_test(test_the_last_line_counts),
        cmocka_unit_test(test_comments_and_white_space_are_no_domains),
        cmocka_unit_test(test_too_much_is_cut),
        cmocka_unit_test(test_variables_beat_the_file_which_beats_the_host_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
