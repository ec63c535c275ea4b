#include "base/open_files.h"

#include <sys/resource.h>

uint64_t open_files_above(int descriptor)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return UINT64_MAX;
    return (rlim_t)descriptor < limit.rlim_cur ? limit.rlim_cur - (rlim_t)descriptor - 1 : 0;
}
