/* system_file.h - reads a file such as /etc/hosts, which a machine need not have.
 * Thread: any; it blocks. */
#ifndef POSTOFFICE_TARGETS_SYSTEM_FILE_H
#define POSTOFFICE_TARGETS_SYSTEM_FILE_H

#include "base/codec.h"

/* A file that is missing or forbidden counts as empty, as it does for glibc. Returns false if it
 * cannot be read otherwise, for example for lack of descriptors, or has more than `most` bytes. */
bool system_file_read(const char *path, size_t most, struct encoder *text);

#endif
