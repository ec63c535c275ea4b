#include "quantity.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum {
    FRACTION_MAX = 6, /* Digits; with the largest factor they fit 64 bits. */
    DIGITS_MAX = 19,
};

struct named_factor {
    const char *name;
    uint64_t factor;
};

static const struct named_factor durations[] = {{"ms", 1},
                                                {"s", 1000},
                                                {"m", 60 * 1000},
                                                {"min", 60 * 1000},
                                                {"h", 3600 * 1000},
                                                {"d", 86400 * 1000ull},
                                                {"w", 604800 * 1000ull},
                                                {NULL, 0}};

/* Without "G" and its like: some programs mean 1000 by it, others 1024. */
static const struct named_factor sizes[] = {{"B", 1},
                                            {"kB", 1000},
                                            {"MB", 1000000},
                                            {"GB", 1000000000},
                                            {"TB", 1000000000000},
                                            {"Ki", 1ull << 10},
                                            {"KiB", 1ull << 10},
                                            {"Mi", 1ull << 20},
                                            {"MiB", 1ull << 20},
                                            {"Gi", 1ull << 30},
                                            {"GiB", 1ull << 30},
                                            {"Ti", 1ull << 40},
                                            {"TiB", 1ull << 40},
                                            {NULL, 0}};

enum quantity_unit quantity_unit_of(const char *word)
{
    if (word == NULL)
        return QUANTITY_PLAIN;
    if (strcmp(word, "SECONDS") == 0 || strcmp(word, "S") == 0)
        return QUANTITY_SECONDS;
    if (strcmp(word, "MS") == 0)
        return QUANTITY_MS;
    return strcmp(word, "BYTES") == 0 ? QUANTITY_BYTES : QUANTITY_PLAIN;
}

const char *quantity_words(enum quantity_unit unit)
{
    static const char *const words[] = {
        [QUANTITY_PLAIN] = "",
        [QUANTITY_MS] = "in milliseconds, or with ms, s, m, h or d",
        [QUANTITY_SECONDS] = "in whole seconds, or with s, m, h, d or w",
        [QUANTITY_BYTES] =
            ("in bytes, or with KiB, MiB, GiB or TiB (of 1024), or kB, MB, GB or TB (of 1000)"),
    };
    return words[unit];
}

/* Reads digits; false: there are none, or too many. */
static bool take_digits(const char **at, unsigned most, uint64_t *ret_number, unsigned *ret_count)
{
    uint64_t number = 0;
    unsigned count = 0;
    for (; isdigit((unsigned char)**at); ++*at, count++) {
        uint64_t digit = (uint64_t)(**at - '0');
        if (count == most || ckd_mul(&number, number, 10) || ckd_add(&number, number, digit))
            return false;
    }
    *ret_number = number;
    *ret_count = count;
    return count > 0;
}

/* Reads the name of a unit; 0: it is none of these. */
static uint64_t take_factor(const char **at, const struct named_factor *factors, bool any_case)
{
    const char *name = *at;
    while (isalpha((unsigned char)**at))
        ++*at;
    size_t length = (size_t)(*at - name);
    for (; factors->name != NULL; factors++)
        if (strlen(factors->name) == length &&
            (any_case ? strncasecmp(name, factors->name, length)
                      : strncmp(name, factors->name, length)) == 0)
            return factors->factor;
    return 0;
}

/* Adds one number with its unit, such as 1.5h, to the sum. */
static bool take_part(const char **at, const struct named_factor *factors, bool any_case,
                      uint64_t *sum)
{
    uint64_t whole, fraction = 0, scale = 1;
    unsigned count = 0;
    if (!take_digits(at, DIGITS_MAX, &whole, &count))
        return false;
    if (**at == '.') {
        ++*at;
        if (!take_digits(at, FRACTION_MAX, &fraction, &count))
            return false;
        while (count-- > 0)
            scale *= 10;
    }
    *at += strspn(*at, " ");
    uint64_t factor = take_factor(at, factors, any_case);
    return factor != 0 && fraction * factor % scale == 0 && !ckd_mul(&whole, whole, factor) &&
           !ckd_add(sum, *sum, whole) && !ckd_add(sum, *sum, fraction * factor / scale);
}

bool quantity_parse(const char *text, enum quantity_unit unit, uint64_t *ret_number)
{
    const char *at = text;
    uint64_t sum = 0;
    unsigned count;
    if (take_digits(&at, UINT32_MAX, &sum, &count) && *at == '\0') {
        *ret_number = sum;
        return true;
    }
    if (unit == QUANTITY_PLAIN)
        return false;
    at = text;
    sum = 0;
    do {
        if (!take_part(&at, unit == QUANTITY_BYTES ? sizes : durations, unit == QUANTITY_BYTES,
                       &sum))
            return false;
    } while (unit != QUANTITY_BYTES && *at != '\0');
    if (*at != '\0' || (unit == QUANTITY_SECONDS && sum % 1000 != 0))
        return false;
    *ret_number = unit == QUANTITY_SECONDS ? sum / 1000 : sum;
    return true;
}

const char *quantity_bytes_text(uint64_t bytes, char text[QUANTITY_TEXT_SIZE])
{
    static const char *const names[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double size = (double)bytes;
    unsigned i = 0;
    for (; size >= 1024 && i + 1 < sizeof names / sizeof *names; i++)
        size /= 1024;
    snprintf(text, QUANTITY_TEXT_SIZE, "%.*f %s", i == 0 ? 0 : 1, size, names[i]);
    return text;
}
