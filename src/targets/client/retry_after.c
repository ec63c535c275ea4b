#include "retry_after.h"

#include "base/slice_parse.h"

#include <curl/curl.h>

enum { SOON_MS = 1000 };

/* Returns how many digits the text begins with. */
static size_t digits_of(struct slice text)
{
    size_t count = 0;
    while (count < text.length && text.data[count] >= '0' && text.data[count] <= '9')
        count++;
    return count;
}

/* Reads a number of seconds. Some servers send a fraction, such as "2.0", which is rounded up.
 * Returns 0 if the value is not a number. */
static uint64_t seconds_after(struct slice value, uint64_t now_ms)
{
    uint64_t seconds = 0;
    size_t whole = digits_of(value);
    struct slice rest = slice_of(value.data + whole, value.length - whole);
    bool more = false;
    if (whole == 0)
        return 0;
    if (rest.length > 0) {
        struct slice fraction = slice_of(rest.data + 1, rest.length - 1);
        if (rest.data[0] != '.' || digits_of(fraction) < fraction.length)
            return 0;
        for (size_t i = 0; i < fraction.length; i++)
            more |= fraction.data[i] != '0';
    }
    if (whole > 10)
        return UINT64_MAX; /* That is centuries away. */
    for (size_t i = 0; i < whole; i++)
        seconds = seconds * 10 + (uint64_t)(value.data[i] - '0');
    seconds += more;
    return now_ms + (seconds == 0 ? SOON_MS : seconds * 1000u);
}

uint64_t retry_after_ms(struct slice value, uint64_t now_ms)
{
    char text[64];
    value = slice_trim(value);
    uint64_t after_ms = seconds_after(value, now_ms);
    if (after_ms != 0)
        return after_ms;
    if (value.length == 0 || value.length >= sizeof text)
        return 0;
    memcpy(text, value.data, value.length);
    text[value.length] = '\0';
    time_t at = curl_getdate(text, NULL);
    if (at < 0)
        return 0;
    return (uint64_t)at * 1000u > now_ms ? (uint64_t)at * 1000u : now_ms + SOON_MS;
}
