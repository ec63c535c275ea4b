/* heap.h - decides when the C library gives free memory back to the system.
 *
 * glibc gives each thread its own arena, and no other thread reuses what is free there. If bursts
 * of work come to different threads in turn, the process would keep the sum of all their peaks. So
 * malloc_trim() is called whenever the heap has grown by HEAP_GROWTH_BYTES. A steady load does not
 * make it grow, and so keeps its pages.
 *
 * malloc_trim() gives back the free pages between the blocks of all arenas, but the free space at
 * the top of the main arena only. Each thread's arena keeps its top, so an idle process may still
 * hold tens of MiB for each thread that has had a burst. */
#ifndef POSTOFFICE_BASE_HEAP_H
#define POSTOFFICE_BASE_HEAP_H

#include <stdint.h>

enum { HEAP_GROWTH_BYTES = 48 * 1024 * 1024 };

/* Sets the options of malloc(). Call it before any thread starts. */
void heap_tune(void);
/* Gives free pages back if the heap has grown since `*least_bytes` was noted, and updates that
 * size, which is 0 at first. It can take many milliseconds, so do not call it on the loop. */
void heap_trim_if_grown(uint64_t *least_bytes);

#endif
