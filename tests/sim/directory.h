/* directory.h - the directory for a run's stores. It is in memory (/dev/shm) if possible, because
 * stores sync often and nothing has to outlive the process. */
#ifndef POSTOFFICE_TESTS_SIM_DIRECTORY_H
#define POSTOFFICE_TESTS_SIM_DIRECTORY_H

#include <stddef.h>

/* Creates a directory for this process. */
void directory_make(char *path, size_t size);
/* Removes the stores in it, so that the next run finds it empty. */
void directory_empty(const char *path);
void directory_remove(const char *path);

#endif
