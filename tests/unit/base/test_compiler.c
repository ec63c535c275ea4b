/* What the code relies on, and the build must ask of the compiler. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

union mixed {
    uint8_t first;
    uint64_t words[4];
};

[[gnu::noinline]] static void fill_stack(void)
{
    volatile uint8_t bytes[512];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = 0xff;
}

[[gnu::noinline]] static uint64_t last_word_of_a_new_union(void)
{
    union mixed value = {0};
    const volatile uint64_t *volatile words = value.words;
    return words[3];
}

static void test_an_initializer_zeroes_a_whole_union(void **state)
{
    (void)state;
    fill_stack();
    assert_int_equal(last_word_of_a_new_union(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_initializer_zeroes_a_whole_union),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
