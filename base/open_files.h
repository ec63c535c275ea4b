/* open_files.h - keeps the last descriptors free of connections, since a node stops if its log
 * cannot open a file. Thread: any. */
#ifndef POSTOFFICE_BASE_OPEN_FILES_H
#define POSTOFFICE_BASE_OPEN_FILES_H

#include <stdint.h>

/* Returns a new `descriptor`, unless it is among the last `count` below the limit of open files:
 * then closes it, and returns -1 with errno EMFILE. A negative one is returned as it is. */
int open_files_leave(int descriptor, uint32_t count);

#endif
