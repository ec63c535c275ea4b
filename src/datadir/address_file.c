#include "src/datadir/address_file.h"

#include "base/atomic_file.h"
#include "base/codec.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PATH_BYTES = PATH_MAX + 32 };

void address_file_add(struct address_file *file, const char *address)
{
    for (unsigned i = 0; i < file->count; i++)
        if (strcmp(file->addresses[i], address) == 0)
            return;
    size_t length = strlen(address);
    if (file->count == ADDRESS_FILE_MAX || length >= ADDRESS_FILE_TEXT || length == 0)
        return;
    memcpy(file->addresses[file->count++], address, length + 1);
}

/* Replaces line breaks, because a reason may be any text. */
static void write_line(struct encoder *out, const char *text)
{
    for (; *text != '\0'; text++)
        encoder_u8(out, *text == '\n' || *text == '\r' ? ' ' : (uint8_t)*text);
    encoder_u8(out, '\n');
}

int address_file_write(const struct data_dir *dir, const char *name,
                       const struct address_file *file, struct error *error)
{
    char path[PATH_BYTES];
    struct encoder text = {0};
    snprintf(path, sizeof path, "%s/%s", dir->root, name);
    write_line(&text, file->reason);
    for (unsigned i = 0; i < file->count; i++)
        write_line(&text, file->addresses[i]);
    int rc = atomic_file_replace(path, 0666, encoder_slice(&text), error);
    encoder_close(&text);
    return rc;
}

/* Reads a line without its newline. Returns false at the end of the file. */
static bool read_line(FILE *from, char *line, int size)
{
    if (fgets(line, size, from) == NULL)
        return false;
    *strchrnul(line, '\n') = '\0';
    return true;
}

bool address_file_read(const struct data_dir *dir, const char *name, struct address_file *ret)
{
    char path[PATH_BYTES];
    char line[ADDRESS_FILE_TEXT];
    snprintf(path, sizeof path, "%s/%s", dir->root, name);
    *ret = (struct address_file){0};
    FILE *from = fopen(path, "re");
    if (from == NULL)
        return false;
    bool found = read_line(from, ret->reason, sizeof ret->reason);
    while (found && read_line(from, line, sizeof line))
        address_file_add(ret, line);
    fclose(from);
    return found;
}

bool address_file_take(const struct data_dir *dir, const char *name, struct address_file *ret)
{
    char path[PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/%s", dir->root, name);
    return address_file_read(dir, name, ret) && unlink(path) == 0;
}
