#include "target_proxy_setting.h"

#include "base/pipe_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Finds what stands between "://" and the last "@": a password may hold others. */
static struct slice credentials_of(const char *url)
{
    const char *scheme = strstr(url, "://");
    const char *from = scheme == NULL ? url : scheme + 3;
    const char *at = strrchr(from, '@');
    return slice_of(from, at == NULL ? 0 : (size_t)(at - from));
}

void target_proxy_hide(char *url)
{
    struct slice credentials = credentials_of(url);
    memset(url + ((const char *)credentials.data - url), '*', credentials.length);
}

int target_proxy_read(const char *path, char ret_url[TARGET_PROXY_FILE_SIZE], struct error *error)
{
    const char *source = pipe_copy_renew_single(path, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "--target-proxy-file: %s", path);
    int file = open(source, O_RDONLY | O_CLOEXEC);
    ssize_t got = file < 0 ? -1 : read(file, ret_url, TARGET_PROXY_FILE_SIZE - 1);
    int reason = errno;
    if (file >= 0)
        close(file);
    if (got < 0)
        return error_set(error, ERR_IO, "--target-proxy-file: %s: %s", path, strerror(reason));
    ret_url[got] = '\0';
    ret_url[strcspn(ret_url, "\r\n")] = '\0';
    if (ret_url[0] == '\0')
        return error_set(error, ERR_INVALID, "--target-proxy-file: %s: its first line is empty",
                         path);
    return 0;
}

int target_proxy_fill(const struct settings *settings, struct target_proxy *ret_proxy,
                      struct error *error)
{
    char url[TARGET_PROXY_FILE_SIZE];
    const struct setting_list *direct = &settings->target_no_proxy;
    int rc = 0;
    *ret_proxy = (struct target_proxy){.needs_lookup = false};
    /* They were checked when the settings were read. */
    for (uint32_t i = 0; i < direct->count; i++)
        (void)no_proxy_parse(direct->texts[i], &ret_proxy->direct.entries[i]);
    ret_proxy->direct.count = direct->count;
    if (settings->target_proxy != NULL && settings->target_proxy_file != NULL)
        return error_set(error, ERR_INVALID,
                         "--target-proxy and --target-proxy-file name the same thing: give one");
    if (settings->target_proxy != NULL)
        return target_proxy_set_url(ret_proxy, settings->target_proxy, error);
    if (settings->target_proxy_file == NULL)
        return 0;
    rc = target_proxy_read(settings->target_proxy_file, url, error);
    if (rc == 0)
        rc = target_proxy_set_url(ret_proxy, url, error);
    explicit_bzero(url, sizeof url);
    return rc;
}
