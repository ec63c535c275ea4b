/* The line of a crash, which is formatted without the C library. */
#include "src/node/crash_line.h"

#include "src/node/loaded_files.h"
#include "tests/random.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void test_any_crash_is_json_with_the_time_of_the_c_library(void **state)
{
    uint64_t seed = random_seed(1);
    (void)state;
    for (int round = 0; round < 5000; round++) {
        struct crash crash = {.time = {(time_t)(random_number(&seed) >> 31), 7999999},
                              .signal = "SIGSEGV"};
        struct crash_line line;
        char time[32];
        for (size_t i = 0; i + 1 < sizeof crash.thread; i++)
            crash.thread[i] = (char)random_number(&seed);
        crash.trace.count = 1 + random_below(&seed, STACK_TRACE_FRAMES);
        for (size_t i = 0; i < crash.trace.count; i++)
            crash.trace.frames[i] = (uintptr_t)json_loadb + random_below(&seed, 1 << 20);

        crash_line_format(&line, &crash, LOGGER_JSON);
        assert_ptr_equal(memchr(line.bytes, '\n', line.length), line.bytes + line.length - 1);
        json_t *json = json_loadb(line.bytes, line.length, 0, NULL);
        assert_non_null(json);
        strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S.007Z", gmtime(&crash.time.tv_sec));
        assert_string_equal(json_string_value(json_object_get(json, "time")), time);
        json_decref(json);
    }
}

static void test_an_address_outside_all_files_is_not_shown(void **state)
{
    struct crash crash = {.signal = "SIGSEGV", .trace.count = 1};
    struct crash_line line = {0};
    (void)state;
    memcpy(crash.trace.frames, "a secret", sizeof *crash.trace.frames);
    crash_line_format(&line, &crash, LOGGER_TEXT);
    assert_string_equal(strstr(line.bytes, " backtrace="), " backtrace=\"?\"\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_crash_is_json_with_the_time_of_the_c_library),
        cmocka_unit_test(test_an_address_outside_all_files_is_not_shown),
    };
    loaded_files_read();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
