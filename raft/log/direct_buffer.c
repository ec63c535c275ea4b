#include "raft/log/direct_buffer.h"

#include <sys/mman.h>

static size_t round_to_huge_page(size_t bytes)
{
    return (bytes + HUGE_PAGE_BYTES - 1) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
}

bool direct_buffer_open(struct direct_buffer *buffer, size_t bytes, size_t small_bytes)
{
    size_t huge_bytes = round_to_huge_page(bytes - small_bytes);
    size_t mapped_bytes = small_bytes + huge_bytes + HUGE_PAGE_BYTES; /* With room to align. */
    uint8_t *mapping =
        mmap(NULL, mapped_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapping == MAP_FAILED)
        return false;
    size_t front = round_to_huge_page((uintptr_t)mapping + small_bytes) - (uintptr_t)mapping;
    /* This is only advice, so a failure does no harm. */
    (void)madvise(mapping, front, MADV_NOHUGEPAGE);
    (void)madvise(mapping + front, huge_bytes, MADV_HUGEPAGE);
    *buffer = (struct direct_buffer){
        .data = mapping + front - small_bytes, .mapping = mapping, .mapped_bytes = mapped_bytes};
    return true;
}

void direct_buffer_close(struct direct_buffer *buffer)
{
    if (buffer->mapping != NULL)
        munmap(buffer->mapping, buffer->mapped_bytes);
    *buffer = (struct direct_buffer){0};
}
