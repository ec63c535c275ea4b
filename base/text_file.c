#include "text_file.h"

#include "base/pipe_copy.h"
#include "base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { PART_BYTES = 256 * 1024 };

/* Returns the next number of 2 or 4 bytes. */
static uint32_t unit_at(const uint8_t *at, size_t size, bool big)
{
    uint32_t unit = 0;
    for (size_t i = 0; i < size; i++)
        unit |= (uint32_t)at[big ? size - 1 - i : i] << (8 * i);
    return unit;
}

/* `size` bytes a unit: UTF-16 or UTF-32. */
static int decode_units(struct slice bytes, size_t size, struct encoder *text, struct error *error)
{
    bool big = bytes.data[0] == 0 || bytes.data[0] == 0xfe;
    for (size_t at = 0; at < bytes.length; at += size) {
        size_t left = bytes.length - at;
        uint32_t code = left < size ? 0xd800 : unit_at(bytes.data + at, size, big);
        if (size == 2 && code >= 0xd800 && code <= 0xdbff && left >= 4) {
            uint32_t low = unit_at(bytes.data + at + 2, size, big);
            if (low >= 0xdc00 && low <= 0xdfff) {
                code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
                at += size;
            }
        }
        if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
            return error_set(error, ERR_INVALID,
                             "invalid UTF-%zu: incomplete character at byte %zu", size * 8, at + 1);
        uint8_t utf8[4];
        if (at > 0 || code != 0xfeff)
            encoder_bytes(text, slice_of(utf8, (size_t)(utf8_put(utf8, code) - utf8)));
    }
    return 0;
}

int text_decode(struct slice bytes, struct encoder *text, struct error *error)
{
    const char *encoding = utf8_other_encoding(bytes);
    if (encoding != NULL)
        return decode_units(bytes, strcmp(encoding, "UTF-16") == 0 ? 2 : 4, text, error);
    encoder_bytes(text, utf8_without_mark(bytes));
    return 0;
}

/* Reads to the end of the file, or past `most`. */
static int read_all(int file, size_t most, struct encoder *bytes, struct error *error)
{
    ssize_t length = 1;
    while (length != 0 && bytes->length <= most) {
        uint8_t *to = encoder_extend(bytes, PART_BYTES);
        length = read(file, to, PART_BYTES);
        bytes->length -= PART_BYTES - (size_t)(length > 0 ? length : 0);
        if (length < 0 && errno != EINTR)
            return error_system(error, errno, "read");
    }
    if (bytes->length > most)
        return error_set(error, ERR_TOO_LARGE, "it is larger than %zu MiB", most >> 20);
    return 0;
}

/* Gives the bytes to an empty text, without a copy of what may be large. */
static void take_over(struct encoder *bytes, struct encoder *text)
{
    struct slice unmarked = utf8_without_mark(encoder_slice(bytes));
    struct encoder empty = *text;
    if (unmarked.length < bytes->length)
        memmove(bytes->data, unmarked.data, unmarked.length);
    bytes->length = unmarked.length;
    *text = *bytes;
    *bytes = empty;
}

int text_file_read(const char *path, size_t most, struct encoder *text, struct error *error)
{
    struct encoder bytes = {0};
    bool standard = strcmp(path, "-") == 0;
    const char *source = standard ? path : pipe_copy_renew(path, error);
    if (source == NULL)
        return ERR_INVALID;
    int file = standard ? STDIN_FILENO : open(source, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return error_system(error, errno, "open");
    int rc = read_all(file, most, &bytes, error);
    if (!standard)
        close(file);
    if (rc == 0 && text->length == 0 && utf8_other_encoding(encoder_slice(&bytes)) == NULL)
        take_over(&bytes, text);
    else if (rc == 0)
        rc = text_decode(encoder_slice(&bytes), text, error);
    encoder_close(&bytes);
    return rc;
}
