#include "base/log_throttle.h"

#include <stddef.h>

/* The kind's own entry, else a free one or one whose window is over; NULL: all are taken. */
static struct log_throttle_kind *find(struct log_throttle *throttle, const struct log_rate *rate,
                                      uint64_t key, uint64_t now_ms)
{
    struct log_throttle_kind *unused = NULL;
    for (size_t i = 0; i < LOG_THROTTLE_KINDS; i++) {
        struct log_throttle_kind *kind = &throttle->kinds[(key / 8 + i) % LOG_THROTTLE_KINDS];
        if (kind->key == key)
            return kind;
        if (unused == NULL && (kind->key == 0 || now_ms - kind->since_ms >= rate->window_ms))
            unused = kind;
        if (kind->key == 0)
            break;
    }
    if (unused != NULL) {
        throttle->silenced += unused->silenced;
        *unused = (struct log_throttle_kind){.key = key};
    }
    return unused;
}

bool log_throttle_allows(struct log_throttle *throttle, const struct log_rate *rate, uint64_t key,
                         uint64_t now_ms, uint64_t *ret_silenced)
{
    struct log_throttle_kind *kind = find(throttle, rate, key, now_ms);
    if (kind == NULL) {
        throttle->silenced++;
        return false;
    }
    if (kind->lines == 0 || now_ms - kind->since_ms >= rate->window_ms) {
        kind->since_ms = now_ms;
        kind->lines = 0;
    }
    if (kind->lines == rate->lines) {
        kind->silenced++;
        return false;
    }
    kind->lines++;
    *ret_silenced = kind->silenced + throttle->silenced;
    kind->silenced = 0;
    throttle->silenced = 0;
    return true;
}

uint64_t log_throttle_key(const char *name)
{
    uint64_t hash = 0xcbf29ce484222325u;
    for (; *name != '\0'; name++)
        hash = (hash ^ (uint8_t)*name) * 0x100000001b3u;
    return hash;
}
