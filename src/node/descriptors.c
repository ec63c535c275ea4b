#include "descriptors.h"

#include "base/bounds.h"
#include "base/processors.h"

#include <sys/param.h>
#include <sys/resource.h>

enum {
    IDLE = 80, /* An idle member of five, with the first HTTP threads and one sender thread. */
    RESERVED = IDLE + BOUND_FILES_LEFT_BY_TARGETS,
    RESERVED_THREADS = 4,
    PER_HTTP_THREAD = 6,
    PER_SENDER_THREAD = 10, /* Those of libuv, libcurl and c-ares. */
    SEVERAL_SENDERS_FROM = 16 * 1024,
    SENDER_THREADS_MAX = 8, /* By default. */
    SHARE_MIN = 8,
};

static uint32_t least_for(uint32_t http_threads, uint32_t sender_threads)
{
    uint32_t more = http_threads > RESERVED_THREADS ? http_threads - RESERVED_THREADS : 0;
    return RESERVED + PER_HTTP_THREAD * more + PER_SENDER_THREAD * (sender_threads - 1) +
           2 * SHARE_MIN;
}

/* If sockets are scarce, each new connection closes an idle one. Several threads would open them so
 * fast that few last until their next request. */
static uint32_t default_sender_threads(rlim_t limit)
{
    uint32_t processors = processors_count();
    return limit < SEVERAL_SENDERS_FROM ? 1 : MIN(processors, SENDER_THREADS_MAX);
}

static rlim_t raise_limit(void)
{
    struct rlimit limit = {.rlim_cur = 1024, .rlim_max = 1024};
    getrlimit(RLIMIT_NOFILE, &limit);
    rlim_t before = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    return setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : before;
}

int descriptors_divide(const struct settings *settings, struct descriptors *ret_descriptors,
                       struct error *error)
{
    rlim_t limit = raise_limit();
    uint32_t sender_threads =
        settings->sender_threads != 0 ? settings->sender_threads : default_sender_threads(limit);
    uint32_t least = least_for(settings->http_threads, sender_threads);
    if (limit < least)
        return error_set(error, ERR_INVALID,
                         "the limit of open files is %u: raise it to at least %u (ulimit -n)",
                         (unsigned)limit, least);
    *ret_descriptors = (struct descriptors){.sender_threads = sender_threads,
                                            .half = SHARE_MIN + (limit - least) / 2};
    return 0;
}

uint32_t descriptors_share(const struct descriptors *descriptors, uint32_t most)
{
    return (uint32_t)MIN(descriptors->half, most);
}
