/* utf8.h - one well-formed UTF-8 sequence (RFC 3629, Unicode table 3-7), and texts that editors
 * have saved in other ways.
 *
 * Shared by the JSON reader, which refuses what is malformed, and the writer, which replaces it.
 * Thread: any. */
#ifndef POSTOFFICE_BASE_UTF8_H
#define POSTOFFICE_BASE_UTF8_H

#include "base/slice.h"

static inline int utf8_continues(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

/* Without the mark (U+FEFF) that editors on Windows put before a text. */
static inline struct slice utf8_without_mark(struct slice text)
{
    static const char mark[] = {'\xef', '\xbb', '\xbf'};
    if (text.length < sizeof mark || memcmp(text.data, mark, sizeof mark) != 0)
        return text;
    return slice_of(text.data + sizeof mark, text.length - sizeof mark);
}

/* Returns whether the first two bytes already show that this is no text in UTF-8. Such an input is
 * refused whole, because it cannot even be split into lines. */
static inline bool utf8_is_foreign(struct slice text)
{
    return text.length >= 2 && (text.data[0] >= 0xfe || text.data[0] == 0 || text.data[1] == 0);
}

/* Writes a character, up to four bytes; returns where they end. */
static inline uint8_t *utf8_put(uint8_t *to, uint32_t point)
{
    if (point < 0x80) {
        *to++ = (uint8_t)point;
        return to;
    }
    if (point < 0x800) {
        *to++ = (uint8_t)(0xc0 | point >> 6);
    } else {
        if (point < 0x10000) {
            *to++ = (uint8_t)(0xe0 | point >> 12);
        } else {
            *to++ = (uint8_t)(0xf0 | point >> 18);
            *to++ = (uint8_t)(0x80 | (point >> 12 & 0x3f));
        }
        *to++ = (uint8_t)(0x80 | (point >> 6 & 0x3f));
    }
    *to++ = (uint8_t)(0x80 | (point & 0x3f));
    return to;
}

/* The length of the sequence that starts at `at`, of which `left` bytes can be read; 0 when it is
 * malformed: cut short, overlong, a surrogate or above U+10FFFF. */
static inline size_t utf8_length(const uint8_t *at, size_t left)
{
    if (left == 0)
        return 0;
    if (at[0] < 0x80)
        return 1;
    if (at[0] < 0xc2 || at[0] > 0xf4)
        return 0;
    if (at[0] < 0xe0)
        return left >= 2 && utf8_continues(at[1]) ? 2 : 0;
    /* The first continuation byte tells overlong forms, surrogates and what is beyond Unicode. */
    uint8_t low = at[0] == 0xe0 ? 0xa0 : at[0] == 0xf0 ? 0x90 : 0x80;
    uint8_t high = at[0] == 0xed ? 0x9f : at[0] == 0xf4 ? 0x8f : 0xbf;
    if (left < 3 || at[1] < low || at[1] > high || !utf8_continues(at[2]))
        return 0;
    if (at[0] < 0xf0)
        return 3;
    return left >= 4 && utf8_continues(at[3]) ? 4 : 0;
}

#endif
