#include "offline_store.h"

#include "base/clock.h"
#include "base/json_write.h"
#include "base/logger.h"
#include "storage/db/pages.h"
#include "storage/db/schema.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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
    if (rc == 0)
        rc = pages_check(directory, database_name(DATABASE_META), PAGES_ALL, error);
    return rc == 0 ? store_read_applied_index(directory, &options, ret_index, error) : rc;
}

static void keep_losses(const struct data_dir *dir, struct encoder *losses)
{
    char path[PATH_MAX + 16];
    char now[TIME_TEXT_SIZE];
    snprintf(path, sizeof path, "%s/losses", dir->root);
    int file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0 ||
        dprintf(file, "%s the store was repaired\n%s", time_text(clock_wall_ms(), now),
                encoder_text(losses)) < 0 ||
        fsync(file) != 0)
        LOG_WARN("store", "cannot record the losses", FIELD_TEXT("file", path),
                 FIELD_TEXT("error", strerror(errno)));
    if (file >= 0)
        close(file);
}

int offline_store_repair(const struct data_dir *dir, struct repair_report *ret_report,
                         struct error *error)
{
    struct store_options options;
    struct encoder losses = {0};
    int rc = find_options(dir->store, 0, &options, error);
    if (rc == 0)
        rc = store_repair(dir->store, &options, ret_report, &losses, error);
    if (rc == 0 && losses.length > 0)
        keep_losses(dir, &losses);
    encoder_close(&losses);
    return rc;
}

int offline_store_open_for(const char *directory, uint64_t more_bytes, struct store **ret_store,
                           struct error *error)
{
    struct store_options options;
    int rc = find_options(directory, more_bytes, &options, error);
    if (rc == 0)
        rc = pages_check(directory, NULL, PAGES_ALL, error);
    if (rc == 0)
        rc = store_open(directory, &options, ret_store, error);
    if (rc == 0)
        store_set_last_copy(*ret_store, true);
    return rc;
}
