#include "offline_store.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

static const uint64_t room_bytes = UINT64_C(1) << 30;

uint64_t offline_map_bytes(uint64_t data_bytes)
{
    /* Small records take up to twice their size in pages. */
    return 2 * data_bytes + room_bytes;
}

int offline_store_open(const char *directory, struct store **ret_store, struct error *error)
{
    return offline_store_open_for(directory, 0, ret_store, error);
}

static int find_options(const char *directory, uint64_t more_bytes, struct store_options *ret,
                        struct error *error)
{
    char path[PATH_MAX + 16];
    struct stat status;
    snprintf(path, sizeof path, "%s/data.mdb", directory);
    if (stat(path, &status) != 0)
        return errno == ENOENT ? error_set(error, ERR_NOT_FOUND, "%s is missing", path)
                               : error_system(error, errno, "open %s", path);
    *ret = (struct store_options){.map_bytes =
                                      offline_map_bytes((uint64_t)status.st_size + more_bytes)};
    return 0;
}

int offline_store_applied_index(const char *directory, uint64_t *ret_index, struct error *error)
{
    struct store_options options;
    int rc = find_options(directory, 0, &options, error);
    return rc == 0 ? store_read_applied_index(directory, &options, ret_index, error) : rc;
}

int offline_store_repair(const char *directory, struct repair_report *ret_report,
                         struct error *error)
{
    struct store_options options;
    int rc = find_options(directory, 0, &options, error);
    return rc == 0 ? store_repair(directory, &options, ret_report, error) : rc;
}

int offline_store_open_for(const char *directory, uint64_t more_bytes, struct store **ret_store,
                           struct error *error)
{
    struct store_options options;
    int rc = find_options(directory, more_bytes, &options, error);
    if (rc == 0)
        rc = store_open(directory, &options, ret_store, error);
    if (rc == 0)
        store_set_last_copy(*ret_store, true);
    return rc;
}
