#include "search_throttle.h"

#include "base/bounds.h"
#include "base/clock.h"

#include <time.h>

enum {
    /* Unthrottled time, enough for searches that use the index. */
    FREE_US = 3000,
    /* Then work and rest alternate. */
    WORK_US = 1000,
    REST_US = 32000,
    /* Minimum interval for measuring the load. */
    LOAD_MS = 250,
    BUSY_PER_SECOND = 20, /* Log entries. */
};

void search_throttle_begin(struct search_throttle *throttle, uint64_t now_us, bool busy)
{
    *throttle = (struct search_throttle){
        .busy = busy, .deadline_us = now_us + BOUND_SEARCH_MS * 1000u, .rest_us = now_us + FREE_US};
}

uint64_t search_throttle_rest(struct search_throttle *throttle, uint64_t now_us)
{
    uint64_t rest_us = REST_US;
    if (!throttle->busy || now_us < throttle->rest_us || now_us >= throttle->deadline_us)
        return 0;
    if (throttle->deadline_us - now_us < rest_us)
        rest_us = throttle->deadline_us - now_us;
    throttle->rest_us = now_us + rest_us + WORK_US;
    return rest_us;
}

bool search_throttle_spent(void *context)
{
    struct search_throttle *throttle = context;
    uint64_t now_us = clock_us();
    uint64_t rest_us = search_throttle_rest(throttle, now_us);
    if (rest_us > 0) {
        struct timespec rest = {.tv_nsec = (long)rest_us * 1000};
        nanosleep(&rest, NULL);
        now_us = clock_us();
    }
    return now_us >= throttle->deadline_us;
}

bool search_load_update(struct search_load *load, uint64_t now_ms, uint64_t applied_index)
{
    uint64_t passed_ms = now_ms - load->checked_ms;
    if (load->checked_ms != 0 && passed_ms < LOAD_MS)
        return load->busy;
    load->busy = load->checked_ms != 0 &&
                 (applied_index - load->applied_index) * 1000 >= passed_ms * BUSY_PER_SECOND;
    load->checked_ms = now_ms;
    load->applied_index = applied_index;
    return load->busy;
}
