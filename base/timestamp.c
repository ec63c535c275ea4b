/* strptime() and timegm() are lenient: they accept missing digits and February 30. So a time counts
 * only if it is written back as the same text. A leap second (23:59:60 in UTC) means the second
 * after it. */
#include "base/timestamp.h"

#include "base/slice_parse.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

/* Later years have five digits, which RFC 3339 does not allow. */
static const int64_t last_ms = INT64_C(253402300799999);

enum {
    DATE_END = sizeof "2026-01-02" - 1,
    MINUTES_END = sizeof "2026-01-02T03:04" - 1,
    SECONDS_END = sizeof "2026-01-02T03:04:05" - 1,
};

/* Takes the date, and the time up to the whole seconds as far as it is there. */
static bool take_seconds(struct slice *text, int64_t *ret_seconds, bool *ret_leap)
{
    char given[] = "2026-01-02T00:00:00", written[64];
    struct tm parts = {0};
    size_t length = text->length == DATE_END                                       ? DATE_END
                    : text->length > MINUTES_END && text->data[MINUTES_END] == ':' ? SECONDS_END
                                                                                   : MINUTES_END;
    if (text->length < length)
        return false;
    memcpy(given, text->data, length);
    *text = slice_after(*text, length);
    if (given[DATE_END] == ' ' || given[DATE_END] == 't')
        given[DATE_END] = 'T';
    *ret_leap = strcmp(given + 17, "60") == 0;
    if (*ret_leap)
        memcpy(given + 17, "59", sizeof "59");
    if (strptime(given, "%Y-%m-%dT%H:%M:%S", &parts) == NULL)
        return false;
    *ret_seconds = timegm(&parts) + *ret_leap;
    snprintf(written, sizeof written, "%04d-%02d-%02dT%02d:%02d:%02d", parts.tm_year + 1900,
             parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec);
    return strcmp(written, given) == 0;
}

/* Reads ".123" if it is there. Returns milliseconds. */
static int64_t take_fraction(struct slice *rest, bool rounds_up)
{
    int64_t ms = 0, weight = 100;
    bool finer = false;
    size_t at = 1;
    if (rest->length < 2 || (rest->data[0] != '.' && rest->data[0] != ',') ||
        !isdigit(rest->data[1]))
        return 0;
    for (; at < rest->length && isdigit(rest->data[at]); at++, weight /= 10) {
        ms += (rest->data[at] - '0') * weight;
        finer |= weight == 0 && rest->data[at] != '0';
    }
    *rest = slice_of(rest->data + at, rest->length - at);
    return ms + (finer && rounds_up);
}

static bool is_utc(struct slice text)
{
    return slice_is_word(text, "z") || slice_is_word(text, "utc") || slice_is_word(text, "gmt");
}

/* Takes `:ss` off the end of `+hh:mm:ss`, which Python and Java write for times before a place had
 * a time zone. */
static int64_t take_offset_seconds(struct slice *text)
{
    const uint8_t *at = text->data;
    if (text->length != sizeof "+hh:mm:ss" - 1 || at[3] != ':' || at[6] != ':' || !isdigit(at[7]) ||
        at[7] > '5' || !isdigit(at[8]))
        return 0;
    text->length = sizeof "+hh:mm" - 1;
    return (at[0] == '-' ? -1 : 1) * ((at[7] - '0') * 10 + at[8] - '0');
}

/* Reads `+hh:mm:ss`, `+hh:mm`, `+hhmm` or `+hh`, as seconds east of UTC. */
static bool read_offset(struct slice text, int64_t *ret_seconds)
{
    char given[sizeof "+hh:mm"] = "";
    struct tm parts = {0};
    int64_t odd_seconds = take_offset_seconds(&text);
    if (text.length == 0 || text.length >= sizeof given)
        return false;
    memcpy(given, text.data, text.length);
    if (given[0] == ' ') /* An unescaped plus in a URL arrives as a space. */
        given[0] = '+';
    bool digits_at_ends = isdigit((uint8_t)given[1]) && isdigit((uint8_t)given[text.length - 1]);
    if (!digits_at_ends || strptime(given, "%z", &parts) != given + text.length)
        return false;
    *ret_seconds = parts.tm_gmtoff + odd_seconds;
    return *ret_seconds > -24 * 3600 && *ret_seconds < 24 * 3600;
}

/* Reads nothing, UTC or an offset, which a space may precede. Go writes the zone's name behind the
 * offset. Alone, other names than UTC are ambiguous. */
static bool read_zone(struct slice text, int64_t *ret_seconds)
{
    *ret_seconds = 0;
    if (text.length > 1 && text.data[0] == ' ' && !isdigit(text.data[1]))
        text = slice_after(text, 1);
    if (text.length == 0 || is_utc(text))
        return true;
    size_t end = text.length;
    while (end > 0 && isupper(text.data[end - 1]))
        end--;
    if (end > 0 && end < text.length && text.data[end - 1] == ' ')
        text.length = end - 1;
    return read_offset(text, ret_seconds);
}

bool timestamp_parse(struct slice text, enum timestamp_use use, uint64_t *ret_ms)
{
    int64_t seconds, offset;
    bool leap;
    struct slice rest = text;
    if (!take_seconds(&rest, &seconds, &leap))
        return false;
    bool has_seconds = text.length - rest.length == SECONDS_END;
    int64_t ms = has_seconds ? take_fraction(&rest, use == TIMESTAMP_START) : 0;
    if (!read_zone(rest, &offset))
        return false;
    if (use == TIMESTAMP_END && text.length == DATE_END)
        ms = 86400 * 1000 - 1;
    seconds -= offset;
    ms += seconds * 1000;
    if (leap && seconds % 86400 != 0)
        return false;
    *ret_ms = ms < 0 ? 0 : (uint64_t)(ms < last_ms ? ms : last_ms);
    return true;
}
