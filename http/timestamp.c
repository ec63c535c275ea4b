/* strptime() and timegm() are lenient: they accept missing digits and February 30. So a time counts
 * only if it is written back as the same text. A leap second (23:59:60 in UTC) means the second
 * after it. */
#include "http/timestamp.h"

#include <ctype.h>
#include <time.h>

/* Later years have five digits, which RFC 3339 does not allow. */
static const int64_t last_ms = INT64_C(253402300799999);

enum { SECONDS_END = sizeof "2026-01-02T03:04:05" - 1 };

/* Reads the date and time up to the whole seconds. */
static bool read_seconds(struct slice text, int64_t *ret_seconds, bool *ret_leap)
{
    static const char format[] = "%Y-%m-%dT%H:%M:%S";
    char given[SECONDS_END + 1] = "", written[SECONDS_END + 1];
    struct tm parts = {0};
    if (text.length < SECONDS_END)
        return false;
    memcpy(given, text.data, SECONDS_END);
    if (given[10] == ' ' || given[10] == 't')
        given[10] = 'T';
    *ret_leap = strcmp(given + 17, "60") == 0;
    if (*ret_leap)
        memcpy(given + 17, "59", sizeof "59");
    if (strptime(given, format, &parts) == NULL || parts.tm_year < 70)
        return false;
    *ret_seconds = timegm(&parts) + *ret_leap;
    return strftime(written, sizeof written, format, &parts) == SECONDS_END &&
           strcmp(written, given) == 0;
}

/* Reads ".123" if it is there. Returns milliseconds, rounded up. */
static int64_t take_fraction(struct slice *rest)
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
    return ms + finer;
}

/* Reads `Z`, `+hh:mm`, `+hhmm`, `+hh` or nothing, as seconds east of UTC. */
static bool read_offset(struct slice text, int64_t *ret_seconds)
{
    char given[sizeof "+hh:mm"] = "";
    struct tm parts = {0};
    *ret_seconds = 0;
    if (text.length == 0 || slice_is(text, "Z") || slice_is(text, "z"))
        return true;
    if (text.length >= sizeof given)
        return false;
    memcpy(given, text.data, text.length);
    if (given[0] == ' ') /* An unescaped plus in a URL arrives as a space. */
        given[0] = '+';
    bool digits_at_ends = isdigit((uint8_t)given[1]) && isdigit((uint8_t)given[text.length - 1]);
    if (!digits_at_ends || strptime(given, "%z", &parts) != given + text.length)
        return false;
    *ret_seconds = parts.tm_gmtoff;
    return *ret_seconds > -24 * 3600 && *ret_seconds < 24 * 3600;
}

bool timestamp_parse(struct slice text, uint64_t *ret_ms)
{
    int64_t seconds, offset;
    bool leap;
    if (!read_seconds(text, &seconds, &leap))
        return false;
    struct slice rest = slice_of(text.data + SECONDS_END, text.length - SECONDS_END);
    int64_t ms = take_fraction(&rest);
    if (!read_offset(rest, &offset))
        return false;
    seconds -= offset;
    ms += seconds * 1000;
    if (seconds < 0 || ms > last_ms || (leap && seconds % 86400 != 0))
        return false;
    *ret_ms = (uint64_t)ms;
    return true;
}
