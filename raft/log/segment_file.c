#include "raft/log/segment_file.h"

#include "base/memory.h"
#include "base/page_cache.h"
#include "raft/log/direct_buffer.h"
#include "raft/log/disk.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char name_unfinished[] = "segment.new";

enum {
    /* A sync of the log waits for the write in progress. Beside writes of 1 MiB it takes 50 times
     * as long as alone, beside small ones five times. */
    ZERO_BYTES = 1024 * 1024,
    ZERO_BYTES_ASIDE = 64 * 1024,
    PART_BYTES = 256 * 1024,
};

void segment_name(uint64_t number, char name[SEGMENT_NAME_SIZE])
{
    snprintf(name, SEGMENT_NAME_SIZE, "segment-%010" PRIu64, number);
}

static void spare_name(uint64_t number, char name[SEGMENT_NAME_SIZE])
{
    snprintf(name, SEGMENT_NAME_SIZE, "spare-%010" PRIu64, number);
}

enum segment_name_kind segment_name_parse(const char *name, uint64_t *ret_number)
{
    char again[SEGMENT_NAME_SIZE];
    if (strcmp(name, name_unfinished) == 0)
        return NAME_UNFINISHED;
    if (sscanf(name, "segment-%" SCNu64, ret_number) == 1) {
        segment_name(*ret_number, again);
        return strcmp(name, again) == 0 ? NAME_SEGMENT : NAME_OTHER;
    }
    if (sscanf(name, "spare-%" SCNu64, ret_number) == 1) {
        spare_name(*ret_number, again);
        return strcmp(name, again) == 0 ? NAME_SPARE : NAME_OTHER;
    }
    return NAME_OTHER;
}

/* O_DIRECT is refused by some file systems (tmpfs before Linux 6.6). */
static int open_direct(int directory, const char *name, int flags, bool *ret_direct)
{
    int file = openat(directory, name, flags | O_DIRECT | O_CLOEXEC, 0640);
    *ret_direct = file >= 0;
    if (file < 0 && errno == EINVAL)
        file = openat(directory, name, (flags & ~O_DSYNC) | O_CLOEXEC, 0640);
    return file;
}

/* Allocates and writes all blocks: a later write then changes no metadata, which would cost a
 * journal commit per sync. */
static int fill(int file, uint64_t bytes, const atomic_uint_fast64_t *used, struct error *error)
{
    if (fallocate(file, 0, 0, (off_t)bytes) != 0 && errno != EOPNOTSUPP)
        return error_system(error, errno, "allocate a log segment");
    struct direct_buffer zeros;
    if (!direct_buffer_open(&zeros, ZERO_BYTES, 0))
        return error_set(error, ERR_NO_MEMORY, "no memory for a log segment");
    int rc = 0;
    for (uint64_t offset = 0; offset < bytes && rc == 0;) {
        bool ahead = used != NULL && offset > 2 * atomic_load(used);
        uint64_t part = ahead ? ZERO_BYTES_ASIDE : ZERO_BYTES;
        if (part > bytes - offset)
            part = bytes - offset;
        rc = disk_write(file, zeros.data, part, offset, name_unfinished, error);
        offset += part;
    }
    direct_buffer_close(&zeros);
    return rc;
}

static int write_header(int file, struct segment_header *header, const char *name,
                        struct error *error)
{
    uint8_t *block = aligned_alloc(SEGMENT_BLOCK, SEGMENT_BLOCK);
    if (block == NULL)
        return error_set(error, ERR_NO_MEMORY, "no memory for a log segment");
    header->seed = disk_random();
    segment_header_encode(header, block);
    int rc = disk_write(file, block, SEGMENT_BLOCK, 0, name, error);
    if (rc == 0)
        rc = disk_sync(file, name, error);
    free(block);
    return rc;
}

/* Gives a spare its new header, still under its old name. */
static bool reuse(int directory, struct segment_header *header, const char *name)
{
    struct stat status;
    bool direct;
    bool reused = false;
    int file = open_direct(directory, name, O_RDWR, &direct);
    if (file < 0)
        return false;
    if (fstat(file, &status) == 0 && S_ISREG(status.st_mode) &&
        (uint64_t)status.st_size == header->bytes)
        reused = write_header(file, header, name, NULL) == 0;
    close(file);
    if (!reused)
        unlinkat(directory, name, 0);
    return reused;
}

static int make_new(int directory, struct segment_header *header, const atomic_uint_fast64_t *used,
                    struct error *error)
{
    bool direct;
    int file = open_direct(directory, name_unfinished, O_RDWR | O_CREAT | O_TRUNC, &direct);
    if (file < 0)
        return error_system(error, errno, "create a log segment");
    int rc = fill(file, header->bytes, used, error);
    if (rc == 0)
        rc = write_header(file, header, name_unfinished, error);
    close(file);
    if (rc != 0)
        unlinkat(directory, name_unfinished, 0);
    return rc;
}

int segment_file_create(int directory, struct segment_header *header, uint64_t spare,
                        const atomic_uint_fast64_t *used, struct error *error)
{
    char from[SEGMENT_NAME_SIZE];
    char to[SEGMENT_NAME_SIZE];
    assert(header->bytes % SEGMENT_BLOCK == 0);
    if (spare != 0)
        spare_name(spare, from);
    if (spare == 0 || !reuse(directory, header, from)) {
        int rc = make_new(directory, header, used, error);
        if (rc != 0)
            return rc;
        memcpy(from, name_unfinished, sizeof name_unfinished);
    }
    segment_name(header->number, to);
    if (renameat(directory, from, directory, to) != 0)
        return error_system(error, errno, "rename %s to %s", from, to);
    return disk_sync_directory(directory, error);
}

int segment_file_open(int directory, uint64_t number, int *ret_file, bool *ret_direct,
                      struct error *error)
{
    char name[SEGMENT_NAME_SIZE];
    segment_name(number, name);
    int file = open_direct(directory, name, O_RDWR | O_DSYNC, ret_direct);
    if (file < 0)
        return error_system(error, errno, "open %s", name);
    *ret_file = file;
    return 0;
}

/* Does not copy zeros: they are most of the newest segments, and a start need not touch memory for
 * them. */
static int read_bytes(int file, const char *name, size_t size, struct segment_content *content,
                      struct error *error)
{
    uint8_t *part = memory_new(PART_BYTES);
    size_t got = PART_BYTES;
    int rc = 0;
    for (size_t offset = 0; offset < size && rc == 0; offset += got) {
        size_t wanted = size - offset < PART_BYTES ? size - offset : PART_BYTES;
        rc = disk_read(file, part, wanted, offset, name, &got, error);
        if (rc == 0 && got < wanted)
            rc = error_set(error, ERR_CORRUPT, "%s became shorter", name);
        if (rc == 0 && (part[0] != 0 || memcmp(part, part + 1, got - 1) != 0)) {
            memcpy(content->bytes + offset, part, got);
            content->written = offset + got;
        }
    }
    free(part);
    return rc;
}

static int check_header(const struct segment_header *header, const char *name, uint64_t number,
                        uint64_t log_id, size_t size, struct error *error)
{
    if (header->bytes != size)
        return error_set(error, ERR_CORRUPT, "%s has %zu bytes, but was made with %" PRIu64, name,
                         size, header->bytes);
    if (header->number != number)
        return error_set(error, ERR_CORRUPT, "%s was made as segment %" PRIu64, name,
                         header->number);
    if (log_id != 0 && header->log_id != log_id)
        return error_set(error, ERR_CORRUPT, "%s belongs to another node's log", name);
    return 0;
}

int segment_file_read(int directory, uint64_t number, uint64_t log_id, struct segment_content *ret,
                      struct error *error)
{
    char name[SEGMENT_NAME_SIZE];
    struct stat status;
    struct segment_content content = {0};
    int rc;
    segment_name(number, name);
    int file = openat(directory, name, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return error_system(error, errno, "open %s", name);
    /* Only what the disk holds counts as acknowledged. */
    rc = page_cache_drop(file, name, error);
    if (rc != 0)
        goto out;
    if (fstat(file, &status) != 0) {
        rc = error_system(error, errno, "look at %s", name);
        goto out;
    }
    size_t size = (size_t)status.st_size;
    if (size < SEGMENT_BYTES_MIN) {
        rc = error_set(error, ERR_CORRUPT, "%s is cut short", name);
        goto out;
    }
    content.bytes = calloc(1, size);
    if (content.bytes == NULL) {
        rc = error_set(error, ERR_NO_MEMORY, "no memory to read %s", name);
        goto out;
    }
    rc = read_bytes(file, name, size, &content, error);
    if (rc != 0)
        goto out;
    rc = segment_header_decode(content.bytes, &content.header, error);
    if (rc != 0)
        rc = error_wrap(error, rc, "%s", name);
    else
        rc = check_header(&content.header, name, number, log_id, size, error);
out:
    close(file);
    if (rc == 0)
        *ret = content;
    else
        free(content.bytes);
    return rc;
}

int segment_file_repair(int directory, uint64_t number, struct slice bytes, uint64_t offset,
                        struct error *error)
{
    char name[SEGMENT_NAME_SIZE];
    segment_name(number, name);
    int file = openat(directory, name, O_WRONLY | O_CLOEXEC);
    if (file < 0)
        return error_system(error, errno, "open %s", name);
    int rc = disk_write(file, bytes.data, bytes.length, offset, name, error);
    if (rc == 0)
        rc = disk_sync(file, name, error);
    close(file);
    return rc;
}

int segment_file_retire(int directory, uint64_t number, bool keep, struct error *error)
{
    char from[SEGMENT_NAME_SIZE];
    char to[SEGMENT_NAME_SIZE];
    segment_name(number, from);
    spare_name(number, to);
    int failed = keep ? renameat(directory, from, directory, to) : unlinkat(directory, from, 0);
    if (failed != 0)
        return error_system(error, errno, "retire %s", from);
    return disk_sync_directory(directory, error);
}

void segment_file_remove_spare(int directory, uint64_t number)
{
    char name[SEGMENT_NAME_SIZE];
    spare_name(number, name);
    unlinkat(directory, name, 0);
}

void segment_file_remove_unfinished(int directory)
{
    unlinkat(directory, name_unfinished, 0);
}
