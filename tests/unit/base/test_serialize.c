/* One description writes, reads and measures a record, and refuses what is malformed. */
#include "base/memory.h"
#include "base/serialize.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum colour { RED, GREEN };
struct sample {
    uint16_t number;
    bool yes;
    enum colour colour;
    bool low, high;
    uint8_t id[2];
    struct slice text;
    uint32_t count;
    const uint64_t *numbers;
    uint8_t extra;
};

static void sample_serialize(struct serializer *s, struct sample *sample)
{
    serialize_u16(s, &sample->number);
    serialize_bool(s, &sample->yes);
    serialize_enum(s, &sample->colour, GREEN);
    SERIALIZE_FLAGS(s, &sample->low, &sample->high);
    serialize_fixed(s, sample->id, sizeof sample->id);
    serialize_string(s, &sample->text);
    serialize_u32(s, &sample->count);
    serialize_u64_array(s, &sample->numbers, sample->count);
    if (serialize_has_more(s, sample->extra != 0))
        serialize_u8(s, &sample->extra);
}
static DEFINE_ENCODER(sample_encode, struct sample, sample_serialize)
static DEFINE_ARENA_DECODER(sample_decode, struct sample, sample_serialize)

/* Both are in read-only memory: writing and measuring must not store to them. */
static const uint64_t numbers[] = {9};
static const struct sample sample = {.number = 0x0102,
                                     .yes = true,
                                     .colour = GREEN,
                                     .high = true,
                                     .id = {7, 8},
                                     .text = {(const uint8_t *)"a", 1},
                                     .count = 1,
                                     .numbers = numbers,
                                     .extra = 5};
static const uint8_t golden[] = {2, 1, 1, 1, 2, 7, 8, 1, 0, 0, 0, 'a', 1,
                                 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 5};

static void test_writes_measures_and_reads(void **state)
{
    struct encoder out = {0};
    struct serializer measure = {0};
    struct arena arena = {0};
    struct sample read = {0};
    (void)state;
    sample_encode(&out, &sample);
    assert_true(slice_equal(encoder_slice(&out), slice_of(golden, sizeof golden)));
    sample_serialize(&measure, serialize_const(&sample));
    assert_int_equal(measure.size, sizeof golden);
    assert_int_equal(sample_decode(encoder_slice(&out), &arena, &read), 0);
    struct encoder again = {0};
    sample_encode(&again, &read);
    assert_true(slice_equal(encoder_slice(&again), encoder_slice(&out)));
    encoder_close(&again);
    encoder_close(&out);
    arena_close(&arena);
}

static int decode_changed(size_t length, size_t at, uint8_t value)
{
    uint8_t bytes[sizeof golden + 1] = {0};
    struct arena arena = {0};
    struct sample read = {.number = 77};
    memcpy(bytes, golden, sizeof golden);
    bytes[at] = value;
    int rc = sample_decode(slice_of(bytes, length), &arena, &read);
    assert_int_equal(read.number, rc == 0 ? sample.number : 77);
    arena_close(&arena);
    return rc;
}

static void test_the_first_fault_is_reported(void **state)
{
    (void)state;
    for (size_t length = 0; length < sizeof golden - 1; length++)
        assert_int_equal(decode_changed(length, 0, 2), ERR_CORRUPT);
    assert_int_equal(decode_changed(sizeof golden - 1, 0, 2), 0);
    assert_int_equal(decode_changed(sizeof golden + 1, 0, 2), ERR_CORRUPT);
    assert_int_equal(decode_changed(sizeof golden, 2, 2), ERR_CORRUPT);
    assert_int_equal(decode_changed(sizeof golden, 3, 2), ERR_VERSION);
    assert_int_equal(decode_changed(sizeof golden, 4, 4), ERR_VERSION);
    assert_int_equal(decode_changed(5, 4, 4), ERR_VERSION);
    assert_int_equal(decode_changed(sizeof golden, 15, 0xff), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_writes_measures_and_reads),
        cmocka_unit_test(test_the_first_fault_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
