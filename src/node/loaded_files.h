/* loaded_files.h - where the program and its libraries are in memory, and which build this is.
 *
 * The dynamic loader is asked once, because it takes a lock. After that, a signal handler may call
 * the other functions. */
#ifndef POSTOFFICE_LOADED_FILES_H
#define POSTOFFICE_LOADED_FILES_H

#include <stdint.h>

/* Reads the list of loaded files. Call it once, before other threads start. */
void loaded_files_read(void);
/* Returns the name of the file that has this address, or NULL. The program is always `postoffice`.
 * The offset is the address that the file's symbols use. */
const char *loaded_files_find(uintptr_t address, uintptr_t *ret_offset);
/* Returns the linker's hash of the program, which its file of symbols also has. */
const char *loaded_files_build_id(void);

#endif
