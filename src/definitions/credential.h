/* credential.h - texts that are not given in the clear: keys, passwords, certificates.
 * Thread: any; blocks on the disk. */
#ifndef POSTOFFICE_DEFINITIONS_CREDENTIAL_H
#define POSTOFFICE_DEFINITIONS_CREDENTIAL_H

#include <jansson.h>
#include <stdint.h>

/* Returns the file's text without a byte order mark and the line break at its end.
 * NULL: it is empty, longer than a credential, no UTF-8, or cannot be read. */
json_t *credential_read(const char *path);

struct credential_stamp {
    uint64_t
        mark; /* Changes with the file; 0: it is missing, or no regular file. */
    uint64_t changed_ms; /* Wall clock. */
};

/* Looks at the file. Follows links: Kubernetes replaces secrets by changing one. */
struct credential_stamp credential_stamp(const char *path);

#endif
