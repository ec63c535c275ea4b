#include "base/heap.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <unistd.h>

/* Keeps batches of a few hundred KiB on the heap, whose pages stay mapped: they are allocated all
 * the time, and glibc would map and unmap each of them. */
void heap_tune(void)
{
    mallopt(M_MMAP_THRESHOLD, 64 * 1024 * 1024);
    mallopt(M_TRIM_THRESHOLD, 256 * 1024 * 1024);
    mallopt(M_TOP_PAD, 4 * 1024 * 1024);
}

/* Returns the resident memory that no file backs, or 0 if that is not known. */
static uint64_t anonymous_bytes(void)
{
    uint64_t resident_pages;
    uint64_t shared_pages;
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL)
        return 0;
    int found = fscanf(file, "%*u %" SCNu64 " %" SCNu64, &resident_pages, &shared_pages);
    fclose(file);
    return found == 2 ? (resident_pages - shared_pages) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

void heap_trim_if_grown(uint64_t *least_bytes)
{
    uint64_t bytes = anonymous_bytes();
    if (bytes >= *least_bytes + HEAP_GROWTH_BYTES) {
        malloc_trim(0);
        *least_bytes = anonymous_bytes();
    } else if (bytes != 0 && bytes < *least_bytes) {
        *least_bytes = bytes;
    }
}
