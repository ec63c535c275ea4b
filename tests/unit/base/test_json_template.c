/* Templates and values from a seed, against a second implementation on jansson's trees. */
#include "base/json_template.h"

#include "base/bounds.h"
#include "tests/random.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static uint64_t dice;

#define ONE_OF(array) (array)[random_below(&dice, sizeof(array) / sizeof *(array))]

/* Each name of a member, with its token in a pointer. */
static const char *const names[][2] = {{"0", "0"}, {"1", "1"}, {"a/~\"é", "a~1~0\"é"}, {"", ""}};
static const char *const texts[] = {"", "\", \"x\": \"", "\\", "é\n\x01", "}}", "{ ", ":"};

static json_t *any_value(int depth)
{
    uint32_t kind = depth == 0 ? 0 : random_below(&dice, depth < 3 ? 7 : 5) + (depth < 3 ? 0 : 2);
    if (kind >= 2)
        return kind == 2   ? json_null()
               : kind == 3 ? json_integer(random_below(&dice, 1000))
                           : json_string(kind == 4 ? "{{/0}}" : ONE_OF(texts));
    json_t *value = kind == 0 ? json_object() : json_array();
    for (uint32_t i = random_below(&dice, 6); i > 0; i--) {
        json_t *child = any_value(depth + 1);
        if (kind == 0)
            json_object_set_new(value, ONE_OF(names)[0], child);
        else
            json_array_append_new(value, child);
    }
    return value;
}

/* Appends a placeholder, and returns its value or NULL. */
static json_t *add_placeholder(struct encoder *out, json_t *value)
{
    encoder_print(out, "{{");
    for (uint32_t i = random_below(&dice, 4); i > 0; i--) {
        uint32_t name = random_below(&dice, 4);
        encoder_print(out, "/%s", names[name][1]);
        value = json_is_array(value) && name < 2 ? json_array_get(value, name)
                                                 : json_object_get(value, names[name][0]);
    }
    encoder_print(out, "}}");
    return value;
}

/* A template, and what must become of it. */
struct pair {
    json_t *given;
    json_t *filled;
};

static struct pair any_string(json_t *values)
{
    struct encoder given = {0};
    struct encoder filled = {0};
    json_t *value = NULL;
    size_t literal = 0;
    uint32_t places = 0;
    for (uint32_t i = random_below(&dice, 4); i > 0; i--) {
        if (random_below(&dice, 3) == 0) {
            const char *text = ONE_OF(texts);
            literal += strlen(text);
            encoder_print(&given, "%s", text);
            encoder_print(&filled, "%s", text);
            continue;
        }
        places++;
        value = add_placeholder(&given, values);
        char *json = value == NULL ? NULL : json_dumps(value, JSON_ENCODE_ANY);
        if (json != NULL)
            encoder_print(&filled, "%s", json_is_string(value) ? json_string_value(value) : json);
        free(json);
    }
    struct pair pair = {.given = json_string(encoder_text(&given))};
    if (places == 1 && literal == 0)
        pair.filled = value != NULL ? json_incref(value) : json_null();
    else
        pair.filled = json_string(encoder_text(&filled));
    encoder_close(&given);
    encoder_close(&filled);
    return pair;
}

static struct pair any_template(json_t *values, int depth)
{
    if (depth == 3 || random_below(&dice, 3) == 0)
        return any_string(values);
    struct pair a = any_template(values, depth + 1);
    struct pair b = any_template(values, depth + 1);
    const char *name = ONE_OF(texts);
    return (struct pair){json_pack("[{so}io]", name, a.given, depth, b.given),
                         json_pack("[{so}io]", name, a.filled, depth, b.filled)};
}

static void test_any_template_and_any_values_give_json_of_its_shape(void **state)
{
    (void)state;
    dice = random_seed(1);
    for (int i = 0; i < 5000; i++) {
        json_t *values = any_value(0);
        struct pair pair = any_template(values, 0);
        char *text = json_dumps(
            pair.given,
            JSON_ENCODE_ANY |
                (i % 2 == 0 ? 0 : JSON_ENSURE_ASCII | JSON_ESCAPE_SLASH | JSON_INDENT(1)));
        char *json = json_dumps(values, 0);
        struct encoder out = {0};
        assert_true(json_template_fill(slice_text(text), slice_text(json), SIZE_MAX, &out));
        size_t length = out.length;
        assert_false(json_template_fill(slice_text(text), slice_text(json), length - 1, &out));
        assert_int_equal(out.length, length);
        json_t *got = json_loads(encoder_text(&out), JSON_DECODE_ANY, NULL);
        if (!json_equal(got, pair.filled))
            fail_msg("%s with %s gives %s", text, json, encoder_text(&out));
        json_decref(json_pack("[oooo]", got, pair.given, pair.filled, values));
        encoder_close(&out);
        free(text);
        free(json);
    }
}

static void expect(const char *text, const char *values, const char *filled)
{
    struct encoder out = {0};
    assert_true(json_template_fill(slice_text(text), slice_text(values), strlen(filled), &out));
    assert_string_equal(encoder_text(&out), filled);
    encoder_close(&out);
}

static void test_values_keep_their_bytes(void **state)
{
    (void)state;
    expect("[\"{{/n}}\", \"{{{/n}}}\"]", "{\"n\": 1.500e400}", "[1.500e400, \"{1.500e400}\"]");
    expect("\"={{/a}}\"", "{\"\\u0061\": [\r\n\t1]}", "\"=[\\r\\n\\t1]\"");
    expect("\"{{/a/b}}\"", "{\"a\": {\"b\": 1}, \"a\": {}}", "null");
    expect("\"{\\u007b/a}}\"", "{\"a\": 1}", "\"{\\u007b/a}}\"");
}

/* An envelope is one level deeper than the deepest payload. */
static void test_the_deepest_payload_is_filled_in(void **)
{
    char values[2 * (BOUND_JSON_DEPTH + 1) + 1] = {};
    memset(values, '[', BOUND_JSON_DEPTH + 1);
    memset(values + BOUND_JSON_DEPTH + 1, ']', BOUND_JSON_DEPTH + 1);
    expect("\"{{}}\"", values, values);
    expect("[\"{{/0}}\"]", values, values);
}

static void test_a_fault_has_its_place(void **state)
{
    static const char *const faulty[] = {"[1, x]",         "[ \"a{{/a\"]",
                                         "[ \"a{{a}}\"]",  "{ \"a{{/a}}\" : 1}",
                                         "[ \"a{{/~}}\"]", "[ \"a{{/////////////////}}\"]"};
    (void)state;
    for (size_t i = 0; i < sizeof faulty / sizeof *faulty; i++) {
        size_t offset;
        assert_non_null(json_template_check(slice_text(faulty[i]), &offset));
        assert_int_equal(offset, 4);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_template_and_any_values_give_json_of_its_shape),
        cmocka_unit_test(test_values_keep_their_bytes),
        cmocka_unit_test(test_the_deepest_payload_is_filled_in),
        cmocka_unit_test(test_a_fault_has_its_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
