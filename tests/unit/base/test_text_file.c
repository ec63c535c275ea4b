#include "base/text_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

/* Bytes of a literal, which may hold NUL. */
#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

static void expect(struct slice bytes, const char *wanted)
{
    struct encoder text = {0};
    struct error error = {0};
    assert_int_equal(text_decode(bytes, &text, &error), 0);
    assert_string_equal(encoder_text(&text), wanted);
    encoder_close(&text);
}

/* One text in every form: "é😀" behind a bracket. */
static void test_encodings(void **state)
{
    static const char wanted[] = "[\"\xc3\xa9\xf0\x9f\x98\x80";
    (void)state;
    expect(BYTES("[\"\xc3\xa9\xf0\x9f\x98\x80"), wanted);
    expect(BYTES("\xef\xbb\xbf[\"\xc3\xa9\xf0\x9f\x98\x80"), wanted);
    expect(BYTES("[\0\"\0\xe9\0\x3d\xd8\x00\xde"), wanted);
    expect(BYTES("\xff\xfe[\0\"\0\xe9\0\x3d\xd8\x00\xde"), wanted);
    expect(BYTES("\0[\0\"\0\xe9\xd8\x3d\xde\x00"), wanted);
    expect(BYTES("\xfe\xff\0[\0\"\0\xe9\xd8\x3d\xde\x00"), wanted);
    expect(BYTES("[\0\0\0\"\0\0\0\xe9\0\0\0\x00\xf6\x01\0"), wanted);
    expect(BYTES("\0\0\xfe\xff\0\0\0[\0\0\0\"\0\0\0\xe9\0\x01\xf6\x00"), wanted);
    expect(BYTES("[\0\xac\x20"), "[\xe2\x82\xac");
    expect(BYTES(""), "");
}

static void refuse(struct slice bytes, const char *words)
{
    struct encoder text = {0};
    struct error error = {0};
    assert_int_equal(text_decode(bytes, &text, &error), ERR_INVALID);
    assert_non_null(strstr(error.text, words));
    encoder_close(&text);
}

static void test_halves_are_refused(void **state)
{
    (void)state;
    refuse(BYTES("[\0\"\0x"), "byte 5");
    refuse(BYTES("[\0\x3d\xd8"), "byte 3");
    refuse(BYTES("[\0\x3d\xd8]\0"), "byte 3");
    refuse(BYTES("[\0\x00\xde"), "byte 3");
    refuse(BYTES("[\0\0\0\0\0\x11\0"), "UTF-32");
}

static void test_files(void **state)
{
    char path[] = "/tmp/postoffice-text-XXXXXX";
    struct encoder text = {0};
    struct error error = {0};
    int file = mkstemp(path);
    (void)state;
    assert_int_equal(write(file, "12345678", 8), 8);
    close(file);
    assert_int_equal(text_file_read(path, 8, &text, &error), 0);
    assert_string_equal(encoder_text(&text), "12345678");
    assert_int_equal(text_file_read(path, 7, &text, &error), ERR_TOO_LARGE);
    unlink(path);
    assert_int_not_equal(text_file_read(path, 8, &text, &error), 0);
    assert_non_null(strstr(error.text, "No such file"));
    encoder_close(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_halves_are_refused),
        cmocka_unit_test(test_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
