#include "descriptors.h"

#include "base/bounds.h"

#include <sys/resource.h>

enum {
    IDLE = 80, /* An idle member of five, with the first HTTP threads. */
    RESERVED = IDLE + BOUND_FILES_LEFT_BY_TARGETS,
    RESERVED_THREADS = 4,
    PER_HTTP_THREAD = 6,
    SHARE_MIN = 8,
};

static uint32_t reserved(uint32_t http_threads)
{
    uint32_t more = http_threads > RESERVED_THREADS ? http_threads - RESERVED_THREADS : 0;
    return RESERVED + PER_HTTP_THREAD * more;
}

static struct rlimit limit_now(void)
{
    struct rlimit limit = {.rlim_cur = 1024, .rlim_max = 1024};
    getrlimit(RLIMIT_NOFILE, &limit);
    return limit;
}

int descriptors_raise_limit(uint32_t http_threads, struct error *error)
{
    uint32_t least = reserved(http_threads) + 2 * SHARE_MIN;
    struct rlimit limit = limit_now();
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    limit = limit_now();
    if (limit.rlim_cur >= least)
        return 0;
    return error_set(error, ERR_INVALID,
                     "the limit of open files is %u: raise it to at least %u (ulimit -n)",
                     (unsigned)limit.rlim_cur, least);
}

uint32_t descriptors_share(uint32_t http_threads, uint32_t most)
{
    rlim_t limit = limit_now().rlim_cur;
    rlim_t half = limit > reserved(http_threads) ? (limit - reserved(http_threads)) / 2 : 0;
    if (half < SHARE_MIN)
        return SHARE_MIN;
    return half < most ? (uint32_t)half : most;
}
