#include "credential.h"

#include "base/bounds.h"
#include "base/utf8.h"

#include <stdio.h>
#include <sys/stat.h>
#include <xxhash.h>

/* This leaves room for a certificate, its chain, and comments around them. */
enum { CREDENTIAL_BYTES_MAX = 2 * BOUND_CLIENT_CERTIFICATE };

json_t *credential_read(const char *path)
{
    char text[CREDENTIAL_BYTES_MAX];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    size_t length = fread(text, 1, sizeof text, file);
    bool whole = length < sizeof text && !ferror(file);
    fclose(file);
    struct slice content = utf8_without_mark(slice_of(text, length));
    while (content.length > 0 && strchr("\r\n", content.data[content.length - 1]))
        content.length--;
    json_t *found = whole && content.length > 0
                        ? json_stringn((const char *)content.data, content.length)
                        : NULL;
    explicit_bzero(text, sizeof text);
    return found;
}

struct credential_stamp credential_stamp(const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode))
        return (struct credential_stamp){0};
    const uint64_t fields[] = {file.st_ino, (uint64_t)file.st_size, (uint64_t)file.st_ctim.tv_sec,
                               (uint64_t)file.st_ctim.tv_nsec};
    return (struct credential_stamp){.mark = XXH3_64bits(fields, sizeof fields) | 1,
                                     .changed_ms = fields[2] * 1000 + fields[3] / 1000000};
}
