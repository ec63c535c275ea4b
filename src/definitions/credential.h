/* credential.h - reads keys, passwords and certificates from files. Thread: any; it blocks on the
 * disk. */
#ifndef POSTOFFICE_DEFINITIONS_CREDENTIAL_H
#define POSTOFFICE_DEFINITIONS_CREDENTIAL_H

#include "base/slice.h"

#include <jansson.h>
#include <stdint.h>

/* Returns the text without surrounding white space, or NULL if it is blank or not UTF-8. */
json_t *credential_of(struct slice text);
/* The same for a file in any encoding of text_decode(). NULL also if it is too long or unreadable. */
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
