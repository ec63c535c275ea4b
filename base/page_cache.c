#include "base/page_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int page_cache_drop(int file, const char *name, struct error *error)
{
    /* The first failure may be that of a former process, which the system reports to the next one
     * that syncs. Trying again is safe here, and only here: nothing is believed because of it, the
     * disk is read instead. */
    int failed = fdatasync(file);
    if (failed != 0)
        failed = fdatasync(file);
    if (failed != 0)
        return error_system(error, errno, "sync %s", name);
    int number = posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    if (number != 0)
        return error_system(error, number, "drop %s from the page cache", name);
    return 0;
}
