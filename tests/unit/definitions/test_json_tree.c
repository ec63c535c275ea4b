/* What is read is written back as it was, and what is no JSON is refused with its place. */
#include "src/definitions/json_tree.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static void test_there_and_back(void **state)
{
    static const char *const texts[] = {
        "12345678901234567890",
        "[-9223372036854775808,9223372036854775808,1e309,0.1,1.50,1E2]",
        "{\"a\\u0000b\":1,\"a\\u0000c\":2,\"a\":3,\"\":\"\"}",
        "{\"\\ud800\":\"\\udc00\",\"text\":\"a\\u0000\\n\\\"\xc3\xa9\"}",
        "[[],{},[{\"a\":[null]},true],false]",
    };
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        json_t *tree = json_tree_read(slice_text(texts[i]), true, NULL);
        json_t *copy = json_deep_copy(tree);
        char *text = json_tree_text(copy);
        assert_non_null(text);
        assert_string_equal(text, texts[i]);
        assert_true(json_equal(tree, copy));
        free(text);
        json_decref(copy);
        json_decref(tree);
    }
}

static void test_indented_as_jansson_does(void **state)
{
    (void)state;
    json_t *tree = json_tree_read(slice_text("{\"a\":[1,{\"b\":\"c\"},[]],\"d\":{}}"), false, NULL);
    char *ours = json_tree_indented(tree);
    char *theirs = json_dumps(tree, JSON_INDENT(2));
    assert_string_equal(ours, theirs);
    free(ours);
    free(theirs);
    json_decref(tree);
}

static void expect_fault(const char *text, const char *words)
{
    struct error error = {0};
    assert_null(json_tree_read(slice_text(text), true, &error));
    if (strstr(error.text, words) == NULL)
        fail_msg("%.40s: %s", text, error.text);
}

static void test_faults(void **state)
{
    static char deep[100000];
    (void)state;
    expect_fault("", "line 1, column 1");
    expect_fault("{\"a\": 1,\n  \"a\": 2}", "line 2, column 3: the object has");
    expect_fault("[1,]", "line 1, column 4");
    expect_fault("{\"a\":}", "line 1, column 6");
    expect_fault("[1] 2", "line 1, column 5");
    expect_fault("[\"\xff"
                 "1\"]",
                 "line 1");
    memset(deep, '[', sizeof deep - 1);
    expect_fault(deep, "nested too deeply");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_indented_as_jansson_does),
        cmocka_unit_test(test_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
