/* The counts by token stay bounded and lose nothing, on a simulated clock. */
#include "http/server/producers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { MINUTE_MS = 60 * 1000, TOKENS = 2000 };

static struct producers producers;

static struct slice name_of(uint32_t number)
{
    static char text[16];
    snprintf(text, sizeof text, "t%u", number * 7 % TOKENS);
    return slice_text(text);
}

static struct slice next(void *, uint32_t *place)
{
    return *place < TOKENS ? name_of((*place)++) : slice_of(NULL, 0);
}

/* Returns how often the text occurs in the metrics. */
static unsigned occurrences(const char *text)
{
    struct encoder out = {};
    unsigned count = 0;
    producers_write(&producers, next, NULL, &out);
    for (const char *at = encoder_text(&out); (at = strstr(at, text)) != NULL; at++)
        count++;
    encoder_close(&out);
    return count;
}

static void test_series_are_bounded_but_refused_tokens_keep_their_names(void **)
{
    assert_int_equal(occurrences("accepted_total{token=\"t"), BOUND_METRICS_PRODUCERS);
    for (uint32_t i = 0; i < 2 * TOKENS; i++)
        producers_count(&producers, name_of(i), 1, 0, 0);
    assert_int_equal(occurrences("\"} 2\n"), BOUND_METRICS_PRODUCERS);
    assert_int_equal(producers.other.accepted, 2 * (TOKENS - BOUND_METRICS_PRODUCERS));
    for (uint32_t i = BOUND_METRICS_PRODUCERS; i < TOKENS; i++)
        producers_count(&producers, name_of(i), 0, 3, MINUTE_MS);
    assert_int_equal(occurrences("\"} 3\n"), BOUND_METRICS_TROUBLED);

    /* Tokens that were idle for an hour give way. */
    producers_count(&producers, slice_text("new"), 5, 0, 60 * MINUTE_MS);
    assert_int_equal(occurrences("accepted_total{token=\"new\"} 5\n"), 1);
    assert_int_equal(occurrences("\"} 3\n"), BOUND_METRICS_TROUBLED);
    assert_int_equal(occurrences("accepted_total{"), BOUND_METRICS_PRODUCERS + 2);
}

static void test_lost_lines_show_for_a_quarter_of_an_hour(void **)
{
    assert_null(producers_lost(&producers, 0));
    producers_note_lost(&producers, slice_text("shop"), 2, "invalid", 0);
    producers_note_lost(&producers, slice_text("shop"), 3, "invalid", 14 * MINUTE_MS);
    assert_int_equal(producers_lost(&producers, 28 * MINUTE_MS)->count, 5);
    assert_null(producers_lost(&producers, 29 * MINUTE_MS));
    producers_note_lost(&producers, slice_text("shop"), 1, "invalid", 30 * MINUTE_MS);
    assert_int_equal(producers_lost(&producers, 30 * MINUTE_MS)->count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_series_are_bounded_but_refused_tokens_keep_their_names),
        cmocka_unit_test(test_lost_lines_show_for_a_quarter_of_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
