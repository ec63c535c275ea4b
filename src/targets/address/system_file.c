#include "system_file.h"

#include "base/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

bool system_file_read(const char *path, size_t most, struct encoder *text)
{
    struct stat status;
    struct error error = {0};
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
        return true;
    /* Use open(), because access() does not know what AppArmor forbids. */
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return errno == EACCES || errno == EPERM;
    close(file);
    return (size_t)status.st_size <= most && text_file_read(path, most, text, &error) == 0;
}
