/* A filter on the first line, a payload behind it: what a stranger filters by, against what another
 * one sends. Asked in short, in words and through an index, the answer is the same. */
#include "fuzz.h"

#include "base/bounds.h"
#include "storage/model/command.h"
#include "storage/model/filter_index.h"

/* The first match looks the places up, and the second one finds them. */
static void check_index(const struct filter *filter, struct slice attributes, struct slice sent,
                        bool matches)
{
    static struct filter_places *places;
    static char blanks[2048]; /* Enough for the most pointers to be noted. */
    struct encoder padded = {};
    encoder_bytes(&padded, sent);
    encoder_bytes(&padded, slice_of(memset(blanks, ' ', sizeof blanks), sizeof blanks));
    places = places != NULL ? places : filter_places_new();
    struct filter_index *index = filter_index_new(places);
    struct filter_payload payload = {.id = 1, .bytes = encoder_slice(&padded)};
    filter_index_add(index, filter);
    for (int i = 0; i < 2; i++)
        FUZZ_CHECK(filter_index_match(index, filter, attributes, &payload) == matches);
    filter_index_unref(index);
    encoder_close(&padded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    struct slice text = fuzz_line(&input);
    struct filter_error error;
    struct filter *filter = NULL;
    struct filter_verdict verdict;
    struct encoder attributes = {0};
    uint8_t *copy = fuzz_copy(text);
    uint8_t *payload = fuzz_copy(input);
    int rc = filter_compile(slice_of(copy, text.length), &filter, &error);
    /* Nothing is borrowed. */
    free(copy);
    if (rc == 0) {
        FUZZ_CHECK(text.length <= BOUND_FILTER_BYTES);
        struct slice value = input;
        if (value.length > BOUND_ATTRIBUTE_VALUE)
            value.length = BOUND_ATTRIBUTE_VALUE;
        attribute_encode(&attributes, slice_text("kind"), value);
        struct slice sent = slice_of(payload, input.length);
        bool matches = filter_match(filter, encoder_slice(&attributes), sent);
        filter_explain(filter, encoder_slice(&attributes), sent, &verdict);
        FUZZ_CHECK(verdict.matches == matches);
        check_index(filter, encoder_slice(&attributes), sent, matches);
        FUZZ_CHECK(matches || verdict.text[0] != '\0');
        /* Encoded attributes that were damaged match nothing, or at least nothing is read behind
         * them. */
        filter_match(filter, sent, sent);
    } else {
        FUZZ_CHECK(error.text[0] != '\0');
    }
    filter_unref(filter);
    encoder_close(&attributes);
    free(payload);
    return 0;
}
