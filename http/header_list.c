#include "http/header_list.h"

#include "base/slice_parse.h"

#include <string.h>
#include <strings.h>

struct slice header_list_next(struct slice *list)
{
    return slice_trim(slice_take_until(list, ','));
}

static bool is_word(struct slice text, const char *word)
{
    return text.length == strlen(word) &&
           strncasecmp((const char *)text.data, word, text.length) == 0;
}

/* Returns whether the parameters behind a coding are "q=0", "q=0.000" ... */
static bool weighs_nothing(struct slice parameters)
{
    while (parameters.length > 0) {
        struct slice value = slice_trim(slice_take_until(&parameters, ';'));
        struct slice name = slice_trim(slice_take_until(&value, '='));
        if (!is_word(name, "q"))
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
        if (is_word(coding, "gzip") || is_word(coding, "x-gzip"))
            return !weighs_nothing(parameters);
        if (is_word(coding, "*"))
            others = !weighs_nothing(parameters);
    }
    return others;
}
