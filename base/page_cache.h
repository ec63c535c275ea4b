/* page_cache.h - what a disk really holds, as against what the system remembers of it.
 *
 * When Linux fails to write a page back it marks the page clean and keeps it. Later reads are then
 * answered from memory, and later syncs succeed, although the disk has something else. So whoever
 * opens a file that an earlier process has written, and relies on its content, drops that memory
 * first.
 * Thread: any; it waits for the disk, so never the loop. */
#ifndef POSTOFFICE_BASE_PAGE_CACHE_H
#define POSTOFFICE_BASE_PAGE_CACHE_H

#include "base/error.h"

/* Writes out what is still unwritten and drops the file's pages from memory: what is read
 * afterwards comes from the disk, and is durable. Call it before the file is mapped, for mapped
 * pages stay. `name` is for the error's words.
 * Errors: ERR_IO, ERR_NO_SPACE. */
int page_cache_drop(int file, const char *name, struct error *error);

#endif
