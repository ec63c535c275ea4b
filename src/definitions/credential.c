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
    struct slice words = utf8_without_mark(slice_of(text, length));
    while (words.length > 0 && strchr("\r\n", words.data[words.length - 1]))
        words.length--;
    json_t *found = whole && words.length > 0
                        ? json_stringn((const char *)words.data, words.length)
                        : NULL;
    explicit_bzero(text, sizeof text);
    return found;
}

struct credential_stamp credential_stamp(const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode))
        return (struct credential_stamp){0};
    const uint64_t facts[] = {file.st_ino, (uint64_t)file.st_size,
                              (uint64_t)file.st_ctim.tv_sec,
                              (uint64_t)file.st_ctim.tv_nsec};
    return (struct credential_stamp){
        .mark = XXH3_64bits(facts, sizeof facts) | 1,
        .changed_ms = facts[2] * 1000 + facts[3] / 1000000};
}
