/* The laws of a topic's filters: each gets the result of filter_match(), and together they parse a
 * payload once. */
#include "base/bounds.h"
#include "base/codec.h"
#include "storage/model/filter_index.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { FILTERS = 40, MESSAGES = 50, ROUNDS = 30, FILLER = 750 };

#define PICK(list) slice_text((list)[random_below(&dice, sizeof(list) / sizeof *(list))])

static uint64_t dice;
static const char *const scalars[] = {"1", "1.0", "2", "\"a\"", "\"\\u0061\"", "\"1\"", "null"};
static const char *const names[] = {"a", "b", "\\u0061", "0", "\\ud800", "\\\\ud800"};
static const char *const pointers[] = {"",   "/a",   "/b",   "/a/a",   "/a/b",      "/a/0",
                                       "/0", "/b/1", "/0/0", "/a/0/b", "/\\\\ud800"};
static const char *const conditions[] = {"1",
                                         "\"a\"",
                                         "{\"not\":null}",
                                         "{\"gt\":1}",
                                         "{\"exists\":true}",
                                         "{\"contains\":\"a\"}",
                                         "{\"any\":1}",
                                         "{\"any\":{\"/a\":{\"exists\":true}}}",
                                         "{\"/a\":{\"not\":1}}"};

/* Names repeat, and some values are long. */
static void add_value(struct encoder *text, int depth)
{
    uint32_t kind = depth == 0 ? 0 : random_below(&dice, 4);
    for (uint32_t i = random_below(&dice, 8) == 0 ? FILLER : 0; i > 0; i--)
        encoder_u8(text, ' ');
    if (kind == 0) {
        encoder_bytes(text, PICK(scalars));
        return;
    }
    encoder_u8(text, kind == 1 ? '[' : '{');
    for (uint32_t left = random_below(&dice, 5); left > 0; left--) {
        if (kind != 1) {
            encoder_u8(text, '"');
            encoder_bytes(text, PICK(names));
            encoder_bytes(text, slice_text("\":"));
        }
        add_value(text, depth - 1);
        encoder_bytes(text, slice_text(left > 1 ? "," : ""));
    }
    encoder_u8(text, kind == 1 ? ']' : '}');
}

static struct filter *filter_of(struct slice pointer, struct slice condition)
{
    char text[256];
    struct filter *filter;
    snprintf(text, sizeof text, "{\"payload\":{\"%.*s\":%.*s}}", (int)pointer.length,
             (const char *)pointer.data, (int)condition.length, (const char *)condition.data);
    assert_int_equal(filter_compile(slice_text(text), &filter, NULL), 0);
    return filter;
}

/* A store, in which each part is valid only until the next is read. */
struct stored {
    struct slice whole;
    uint8_t *part;
    size_t bytes_read;
};

static bool read_stored(void *context, size_t from, size_t length, struct slice *ret_part)
{
    struct stored *stored = context;
    assert_true(from + length <= stored->whole.length);
    free(stored->part);
    stored->part = malloc(length);
    assert_non_null(stored->part);
    *ret_part = slice_of(memcpy(stored->part, stored->whole.data + from, length), length);
    stored->bytes_read += length;
    return true;
}

static bool matches(const struct filter_index *index, const struct filter *filter, uint64_t id,
                    struct stored *stored, size_t *parsed)
{
    struct filter_payload payload = {.id = id, .bytes = stored->whole};
    if (random_below(&dice, 2) == 0)
        payload = (struct filter_payload){.id = id,
                                          .bytes = slice_of(NULL, stored->whole.length),
                                          .read = read_stored,
                                          .context = stored};
    bool result = filter_index_match(index, filter, slice_of(NULL, 0), &payload);
    *parsed += payload.parsed;
    free(stored->part);
    stored->part = NULL;
    return result;
}

/* All indexes share a table and their ids. The last filter of each is not in it. */
static void test_results_are_those_of_a_filter_alone(void **)
{
    struct filter_places *places = filter_places_new();
    struct filter *filters[FILTERS];
    struct encoder text = {};
    uint32_t matched = 0, shared = 0;
    dice = random_seed(1);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct filter_index *index = filter_index_new(places);
        uint32_t count = 2 + random_below(&dice, FILTERS - 1);
        for (uint32_t i = 0; i < count; i++) {
            struct slice pointer = PICK(pointers);
            filters[i] = filter_of(pointer, PICK(conditions));
            filter_index_add(index, i + 1 < count ? filters[i] : NULL);
        }
        for (uint64_t id = 1; id <= MESSAGES; id++, text.length = 0) {
            size_t parsed = 0;
            add_value(&text, 3);
            text.length -= random_below(&dice, 20) == 0; /* No longer JSON, most likely. */
            struct stored stored = {.whole = encoder_slice(&text)};
            for (uint32_t i = 0; i < count; i++) {
                bool expected = filter_match(filters[i], slice_of(NULL, 0), stored.whole);
                assert_int_equal(matches(index, filters[i], id, &stored, &parsed), expected);
                matched += expected;
            }
            shared += count > 2 && parsed <= 2 * text.length;
        }
        for (uint32_t i = 0; i < count; i++)
            filter_unref(filters[i]);
        filter_index_unref(index);
    }
    assert_true(matched > ROUNDS * MESSAGES && shared > ROUNDS * MESSAGES / 4);
    filter_places_unref(places);
    encoder_close(&text);
}

/* Returns how often a flat payload is parsed for so many filters, which all have other pointers. */
static size_t passes_for(uint32_t count, size_t *ret_reads)
{
    struct filter_places *places = filter_places_new();
    struct filter_index *index = filter_index_new(places);
    struct filter *filters[BOUND_INDEXED_POINTERS + 2];
    struct encoder text = {};
    char word[32];
    size_t parsed = 0;
    for (uint32_t i = 0; i < 10 * count; i++) {
        snprintf(word, sizeof word, "%c\"f%u\":%u", i == 0 ? '{' : ',', i, i % 2);
        encoder_bytes(&text, slice_text(word));
    }
    encoder_u8(&text, '}');
    for (uint32_t i = 0; i < count; i++) {
        snprintf(word, sizeof word, "/f%u", i);
        filters[i] = filter_of(slice_text(word), slice_text("1"));
        filter_index_add(index, filters[i]);
    }
    struct stored stored = {.whole = encoder_slice(&text)};
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(matches(index, filters[i], 1, &stored, &parsed), i % 2);
        filter_unref(filters[i]);
    }
    size_t passes = parsed / text.length;
    *ret_reads = stored.bytes_read / text.length;
    filter_index_unref(index);
    filter_places_unref(places);
    encoder_close(&text);
    return passes;
}

static void test_a_payload_is_parsed_and_read_once(void **)
{
    size_t reads;
    assert_int_equal(passes_for(BOUND_INDEXED_POINTERS, &reads), 1);
    assert_true(reads <= 1);
    assert_int_equal(passes_for(BOUND_INDEXED_POINTERS + 2, &reads), 3);
}

/* Publishers take turns to read a part of a backlog each. Looking up all pointers again for each of
 * them would cost far more than having no index. */
static void test_places_last_for_a_turn_or_are_not_noted(void **)
{
    static const size_t lengths[] = {300, 2000, 8000, 20000};
    static char text[20001];
    struct filter_places *places = filter_places_new();
    for (uint32_t count = 4; count <= BOUND_INDEXED_POINTERS; count *= 4) {
        struct filter_index *index = filter_index_new(places);
        struct filter *filter = NULL;
        for (uint32_t i = 0; i < count; i++) {
            filter_unref(filter);
            snprintf(text, sizeof text, "/%u", i);
            filter = filter_of(slice_text(text), slice_text("1"));
            filter_index_add(index, filter);
        }
        for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
            snprintf(text, sizeof text, "[%*u]", (int)lengths[i] - 2, 1);
            struct filter_payload payload = {.bytes = slice_text(text)};
            size_t messages = BOUND_TURN_BYTES / lengths[i], kept = 0, noted = 0;
            for (int turn = 0; turn < 2; turn++) {
                kept = noted = 0;
                for (size_t id = 0; id < messages; id++) {
                    payload.id = i << 32 | id;
                    payload.parsed = 0;
                    noted += filter_index_prepare(index, filter, &payload) < lengths[i];
                    kept += payload.parsed == 0 && noted > 0;
                }
            }
            assert_int_equal(kept, noted);
        }
        filter_unref(filter);
        filter_index_unref(index);
    }
    filter_places_unref(places);
}

/* More messages than the table holds, each with its value at another place. */
static void test_overwritten_places_are_looked_up_again(void **)
{
    struct filter_places *places = filter_places_new();
    struct filter_index *index = filter_index_new(places);
    struct filter *filter = filter_of(slice_text("/0"), slice_text("1"));
    enum { COUNT = BOUND_INDEXED_PLACES + 1001 };
    char text[2 * FILLER];
    size_t parsed = 0;
    filter_index_add(index, filter);
    for (uint32_t i = 0; i < 2 * COUNT; i++) {
        uint32_t id = i % COUNT;
        snprintf(text, sizeof text, "[%*u]", (int)(FILLER + id % 7), id % 2);
        assert_int_equal(
            matches(index, filter, id, &(struct stored){.whole = slice_text(text)}, &parsed),
            id % 2);
    }
    assert_true(parsed > (size_t)COUNT * (FILLER + 10));
    filter_unref(filter);
    filter_index_unref(index);
    filter_places_unref(places);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_results_are_those_of_a_filter_alone),
        cmocka_unit_test(test_a_payload_is_parsed_and_read_once),
        cmocka_unit_test(test_places_last_for_a_turn_or_are_not_noted),
        cmocka_unit_test(test_overwritten_places_are_looked_up_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
