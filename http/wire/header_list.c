#include "http/wire/header_list.h"

#include "base/slice_parse.h"

#include <stdckdint.h>

struct slice header_list_next(struct slice *list)
{
    return slice_trim(slice_take_until(list, ','));
}

bool header_list_has(struct slice list, const char *word)
{
    while (list.length > 0) {
        struct slice element = header_list_next(&list);
        if (slice_is_word(slice_trim(slice_take_until(&element, ';')), word))
            return true;
    }
    return false;
}

void header_connection(struct slice list, bool *persists)
{
    *persists =
        !header_list_has(list, "close") && (*persists || header_list_has(list, "keep-alive"));
}

bool header_number(struct slice *text, uint64_t *ret_number)
{
    uint64_t number = 0;
    size_t length = 0;
    for (; length < text->length && (uint8_t)(text->data[length] - '0') <= 9; length++)
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, text->data[length] - '0'))
            return false;
    *ret_number = number;
    *text = slice_after(*text, length);
    return length > 0;
}

/* Returns whether the parameters behind a coding are "q=0", "q=0.000" ... */
static bool has_zero_weight(struct slice parameters)
{
    while (parameters.length > 0) {
        struct slice value = slice_trim(slice_take_until(&parameters, ';'));
        struct slice name = slice_trim(slice_take_until(&value, '='));
        if (!slice_is_word(name, "q"))
            continue;
        value = slice_trim(value);
        for (size_t i = 0; i < value.length; i++)
            if (value.data[i] != '0' && value.data[i] != '.')
                return false;
        return true;
    }
    return false;
}

bool header_accepts_gzip(struct slice accept_encoding)
{
    bool others = false;
    while (accept_encoding.length > 0) {
        struct slice parameters = header_list_next(&accept_encoding);
        struct slice coding = slice_trim(slice_take_until(&parameters, ';'));
        if (slice_is_word(coding, "gzip") || slice_is_word(coding, "x-gzip"))
            return !has_zero_weight(parameters);
        if (slice_is_word(coding, "*"))
            others = !has_zero_weight(parameters);
    }
    return others;
}
