/* system_file.h - reads a file such as /etc/hosts, which a machine need not have.
 * Thread: any; it blocks. */
#ifndef POSTOFFICE_TARGETS_SYSTEM_FILE_H
#define POSTOFFICE_TARGETS_SYSTEM_FILE_H

#include "base/codec.h"

/* Reads a file. One that is missing or forbidden counts as empty, as it does for glibc.
 * Returns false after any other failure, such as a lack of descriptors, or if the file has
 * more than `most` bytes. */
bool system_file_read(const char *path, size_t most, struct encoder *text);

#endif
