#include "src/home/address_file.h"

#include <errno.h>
#include <fcntl.h>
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
static void write_line(FILE *to, const char *text)
{
    for (; *text != '\0'; text++)
        putc(*text == '\n' || *text == '\r' ? ' ' : *text, to);
    putc('\n', to);
}

static int write_all(FILE *to, const struct address_file *file)
{
    write_line(to, file->reason);
    for (unsigned i = 0; i < file->count; i++)
        write_line(to, file->addresses[i]);
    return fflush(to) == 0 && fsync(fileno(to)) == 0 ? 0 : errno;
}

int address_file_write(const struct data_dir *dir, const char *name,
                       const struct address_file *file, struct error *error)
{
    char path[PATH_BYTES];
    char made[PATH_BYTES + 4];
    snprintf(path, sizeof path, "%s/%s", dir->root, name);
    snprintf(made, sizeof made, "%s.new", path);
    FILE *to = fopen(made, "we");
    int number = to == NULL ? errno : write_all(to, file);
    if (to != NULL && fclose(to) != 0 && number == 0)
        number = errno;
    if (number == 0 && rename(made, path) != 0)
        number = errno;
    int folder = number == 0 ? open(dir->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (number == 0 && (folder < 0 || fsync(folder) != 0))
        number = errno;
    if (folder >= 0)
        close(folder);
    return number == 0 ? 0 : error_system(error, number, "write %.200s", path);
}

/* Reads a line without its newline. Returns false at the end of the file. */
static bool read_line(FILE *from, char *line, int size)
{
    if (fgets(line, size, from) == NULL)
        return false;
    line[strcspn(line, "\n")] = '\0';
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
