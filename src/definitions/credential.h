/* credential.h - reads keys, passwords and certificates from files. Thread: any; it blocks on the
 * disk. */
#ifndef POSTOFFICE_DEFINITIONS_CREDENTIAL_H
#define POSTOFFICE_DEFINITIONS_CREDENTIAL_H

#include <jansson.h>
#include <stdint.h>

/* Returns the file's text without a byte order mark and trailing line breaks. Returns NULL if the
 * file is empty, too long, not UTF-8, or unreadable. */
json_t *credential_read(const char *path);

struct credential_stamp {
    /* Changes when the file does; 0: it is missing or not a regular file. */
    uint64_t mark;
    uint64_t changed_ms; /* Wall clock. */
};

/* Returns the file's stamp. Follows symbolic links, because Kubernetes replaces a secret by
 * changing one. */
struct credential_stamp credential_stamp(const char *path);

#endif
