/* A shared message owns all its bytes. */
#include "src/delivery/common/shared_message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* The fields of a message that point to bytes. */
#define TEXTS(message)                                                                             \
    {                                                                                              \
        &(message).key, &(message).traceparent, &(message).origin, &(message).attributes,          \
            &(message).payload                                                                     \
    }
enum { TEXT_COUNT = 5, TEXT_SIZE = 64 };

static void test_bytes_are_copied(void **state)
{
    (void)state;
    struct message message = {.id = 42};
    struct slice *given[TEXT_COUNT] = TEXTS(message);
    uint8_t *memory[TEXT_COUNT];
    for (int i = 0; i < TEXT_COUNT; i++) {
        memory[i] = malloc(TEXT_SIZE);
        memset(memory[i], 'a' + i, TEXT_SIZE);
        *given[i] = slice_of(memory[i], TEXT_SIZE);
    }
    struct shared_message *shared = shared_message_new(7, &message);
    for (int i = 0; i < TEXT_COUNT; i++) {
        memset(memory[i], 0, TEXT_SIZE);
        free(memory[i]);
    }
    struct slice *copied[TEXT_COUNT] = TEXTS(shared->message);
    for (int i = 0; i < TEXT_COUNT; i++) {
        assert_int_equal(copied[i]->length, TEXT_SIZE);
        for (int j = 0; j < TEXT_SIZE; j++)
            assert_int_equal(copied[i]->data[j], 'a' + i);
    }
    assert_true(shared->size >= sizeof *shared + TEXT_COUNT * TEXT_SIZE);
    shared_message_unref(shared);
}

static void test_absent_fields_stay_empty(void **state)
{
    (void)state;
    struct message message = {.id = 42, .payload = slice_text("1")};
    struct shared_message *shared = shared_message_new(7, &message);
    assert_int_equal(shared->position, 7);
    assert_int_equal(shared->message.key.length, 0);
    assert_int_equal(shared->message.traceparent.length, 0);
    assert_true(slice_is(shared->message.payload, "1"));
    shared_message_unref(shared_message_ref(shared));
    shared_message_unref(shared);
    shared_message_unref(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes_are_copied),
        cmocka_unit_test(test_absent_fields_stay_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
