/* json_plain.h - the bytes that stand for themselves in a JSON string. Thread: any. */
#ifndef POSTOFFICE_BASE_JSON_PLAIN_H
#define POSTOFFICE_BASE_JSON_PLAIN_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

/* Skips bytes that need no special handling in a string, sixteen at a time. It stops at a quote, a
 * backslash, a control byte, or a byte beyond ASCII (which is negative as an int8_t). It may also
 * stop early, when fewer than 16 bytes are left. */
static inline const uint8_t *json_skip_plain(const uint8_t *at, const uint8_t *end)
{
    typedef int8_t block __attribute__((vector_size(16)));
    for (; end - at >= 16; at += 16) {
        block bytes;
        uint64_t halves[2];
        memcpy(&bytes, at, sizeof bytes);
        block special = (bytes < 0x20) | (bytes == '"') | (bytes == '\\');
        memcpy(halves, &special, sizeof halves);
        if (halves[0] != 0)
            return at + __builtin_ctzll(le64toh(halves[0])) / 8;
        if (halves[1] != 0)
            return at + 8 + __builtin_ctzll(le64toh(halves[1])) / 8;
    }
    return at;
}

#endif
