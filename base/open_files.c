#include "base/open_files.h"

#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>

/* A new descriptor has the lowest free number, so nothing needs counting. */
int open_files_leave(int descriptor, uint32_t count)
{
    struct rlimit limit;
    if (descriptor < 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
        (rlim_t)descriptor + count < limit.rlim_cur)
        return descriptor;
    close(descriptor);
    errno = EMFILE;
    return -1;
}
