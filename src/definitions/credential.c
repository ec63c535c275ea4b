#include "credential.h"

#include "base/bounds.h"
#include "base/text_file.h"

#include <ctype.h>
#include <stdio.h>
#include <sys/stat.h>

/* This leaves room for a certificate, its chain, and comments around them. */
enum { CREDENTIAL_BYTES_MAX = 2 * BOUND_CLIENT_CERTIFICATE };

json_t *credential_of(struct slice text)
{
    while (text.length > 0 && isspace(text.data[text.length - 1]))
        text.length--;
    while (text.length > 0 && isspace(text.data[0]))
        text = slice_of(text.data + 1, text.length - 1);
    return text.length > 0 ? json_stringn((const char *)text.data, text.length) : NULL;
}

json_t *credential_read(const char *path)
{
    char text[CREDENTIAL_BYTES_MAX];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    size_t length = fread(text, 1, sizeof text, file);
    bool whole = length < sizeof text && !ferror(file);
    fclose(file);
    struct encoder decoded = {0};
    /* With room for all of it, no copy is left in memory that was freed. */
    encoder_grow(&decoded, 2 * length + 1);
    whole = whole && text_decode(slice_of(text, length), &decoded, NULL) == 0;
    json_t *found = whole ? credential_of(encoder_slice(&decoded)) : NULL;
    explicit_bzero(text, sizeof text);
    explicit_bzero(decoded.data, decoded.capacity);
    encoder_close(&decoded);
    return found;
}
