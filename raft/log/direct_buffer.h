/* direct_buffer.h - zeroed memory for writes with O_DIRECT, in huge pages if the kernel has any.
 *
 * The disk reads such a write from the process's own pages, and gets a descriptor for each piece
 * that is contiguous in physical memory. A virtual disk takes measurably longer for many pieces.
 * Thread: any. */
#ifndef POSTOFFICE_RAFT_DIRECT_BUFFER_H
#define POSTOFFICE_RAFT_DIRECT_BUFFER_H

#include <stddef.h>
#include <stdint.h>

enum { HUGE_PAGE_BYTES = 2 * 1024 * 1024 };

struct direct_buffer {
    uint8_t *data; /* The memory, aligned for O_DIRECT. */
    void *mapping;
    size_t mapped_bytes;
};

/* Allocates the buffer. Its first `small_bytes`, a multiple of SEGMENT_BLOCK, are in ordinary
 * pages, so that small writes use no huge page. Returns false if there is no memory. */
bool direct_buffer_open(struct direct_buffer *buffer, size_t bytes, size_t small_bytes);
/* Frees the buffer. A zeroed struct that was never opened is fine. */
void direct_buffer_close(struct direct_buffer *buffer);

#endif
