/* Lines go out whole and in order; what does not fit is counted once, at its place. */
#include "base/log_buffer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct log_buffer buffer;

static void begin(void)
{
    memset(&buffer, 0, sizeof buffer);
}

/* Lines of different lengths, so that each place of the ring is an end once. */
static bool put(unsigned number, bool important)
{
    char line[LOG_PART_BYTES];
    int length = snprintf(line, sizeof line, "%u %0*u\n", number, (int)(number % 97 + 1), 0);
    return log_buffer_put(&buffer, slice_of(line, (size_t)length), important);
}

/* Takes a part and returns the number behind its last line. */
static unsigned take(unsigned expected)
{
    uint8_t part[LOG_PART_BYTES + 1];
    size_t length = log_buffer_take(&buffer, UINT64_MAX, part);
    assert_true(length > 0);
    part[length] = '\0';
    char *line = (char *)part;
    while (*line != '\0') {
        assert_int_equal(strtoul(line, &line, 10), expected++);
        line = strchr(line, '\n');
        assert_non_null(line);
        line++;
    }
    return expected;
}

static void test_lines_stay_whole_and_in_order(void **state)
{
    (void)state;
    unsigned taken = 0;
    begin();
    for (unsigned i = 0; i < 100 * 1000; i++) {
        assert_true(put(i, false));
        if (i % 50 == 49)
            taken = take(taken);
    }
    while (taken < 100 * 1000)
        taken = take(taken);
    assert_int_equal(log_buffer_take_gap(&buffer), 0);
}

static void test_a_gap_is_one_and_counted(void **state)
{
    (void)state;
    unsigned fitted = 0;
    unsigned taken = 0;
    begin();
    while (put(fitted, false))
        fitted++;
    for (unsigned i = 0; i < 9; i++)
        assert_false(put(0, false));
    taken = take(taken);
    /* There is room again, and yet nothing comes behind the gap. */
    assert_false(put(0, false));
    assert_int_equal(log_buffer_take_gap(&buffer), 0);
    while (taken < fitted)
        taken = take(taken);
    assert_int_equal(log_buffer_take_gap(&buffer), 11);
    assert_int_equal(log_buffer_take_gap(&buffer), 0);
    assert_true(put(fitted, false));
    take(fitted);
}

static void test_errors_have_room_of_their_own(void **state)
{
    (void)state;
    unsigned fitted = 0;
    begin();
    while (put(fitted, false))
        fitted++;
    assert_true(put(fitted, true));
    assert_false(put(0, false));
    for (unsigned taken = 0; taken <= fitted;)
        taken = take(taken);
    assert_int_equal(log_buffer_take_gap(&buffer), 2);
}

/* The file changes behind a given line. */
static void test_a_part_ends_where_it_is_told(void **state)
{
    (void)state;
    uint8_t part[LOG_PART_BYTES];
    begin();
    put(1, false);
    uint64_t end = buffer.put;
    put(2, false);
    assert_int_equal(log_buffer_take(&buffer, end, part), end);
    assert_int_equal(log_buffer_take(&buffer, end, part), 0);
    take(2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines_stay_whole_and_in_order),
        cmocka_unit_test(test_a_gap_is_one_and_counted),
        cmocka_unit_test(test_errors_have_room_of_their_own),
        cmocka_unit_test(test_a_part_ends_where_it_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
