/* open_files.h - how near the process is to its limit of open files. Connections must leave the
 * last descriptors free, since a node stops if its log cannot open a file. Thread: any. */
#ifndef POSTOFFICE_BASE_OPEN_FILES_H
#define POSTOFFICE_BASE_OPEN_FILES_H

#include <stdint.h>

/* Returns how many numbers lie between a descriptor and the limit. A new descriptor has the lowest
 * free number, so at most that many are free. */
uint64_t open_files_above(int descriptor);

#endif
