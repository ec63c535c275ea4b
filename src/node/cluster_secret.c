#include "cluster_secret.h"

#include "base/logger.h"
#include "base/pipe_copy.h"
#include "base/setting_text.h"
#include "base/utf8.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

static const char variable[] = "POSTOFFICE_CLUSTER_SECRET";

bool cluster_secret_also_path(const struct settings *settings, char *path, size_t size)
{
    const char *given = settings->cluster_secret_also_file;
    const char *beside = settings->cluster_secret_file;
    if (given == NULL && beside == NULL)
        return false;
    int length =
        given != NULL ? snprintf(path, size, "%s", given) : snprintf(path, size, "%s.also", beside);
    return length > 0 && (size_t)length < size;
}

/* One byte more than the maximum shows that a secret is too long. */
struct raw {
    size_t length;
    char text[CLUSTER_SECRET_MAX + 1];
};

/* Removes surrounding white space, which editors add, and checks the length. */
static int take(const struct raw *raw, const char *name, bool may_be_empty,
                struct cluster_secret *ret, struct error *error)
{
    size_t start = 0;
    size_t end = raw->length;
    while (end > 0 && isspace((unsigned char)raw->text[end - 1]))
        end--;
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the length is bounded. */
    while (start < end && isspace((unsigned char)raw->text[start]))
        start++;
    ret->length = 0;
    if (start == end && may_be_empty)
        return 0;
    if (end - start < CLUSTER_SECRET_MIN || end > CLUSTER_SECRET_MAX)
        return error_set(
            error, ERR_INVALID,
            "the cluster secret must have %d to %d bytes, which the one in %.100s does not",
            CLUSTER_SECRET_MIN, CLUSTER_SECRET_MAX, name);
    ret->length = end - start;
    memcpy(ret->bytes, raw->text + start, ret->length);
    return 0;
}

static int read_file(const char *path, bool may_be_missing, struct cluster_secret *ret,
                     struct error *error)
{
    struct raw raw = {0};
    const char *source = pipe_copy_renew(path, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "the cluster secret in %s", path);
    FILE *file = fopen(source, "re");
    if (file == NULL && errno == ENOENT && may_be_missing) {
        ret->length = 0;
        return 0;
    }
    if (file == NULL)
        return error_system(error, errno, "the cluster secret in %s",
                            setting_text_shown_path(path));
    raw.length = fread(raw.text, 1, sizeof raw.text, file);
    int rc = ferror(file) ? error_system(error, errno, "read %s", path)
                          : take(&raw, path, may_be_missing, ret, error);
    fclose(file);
    explicit_bzero(&raw, sizeof raw);
    return rc;
}

static int read_variable(struct cluster_secret *ret, struct error *error)
{
    struct raw raw = {0};
    const char *given = getenv(variable);
    ret->length = 0;
    if (given == NULL || given[0] == '\0')
        return 0;
    raw.length = strnlen(given, sizeof raw.text);
    memcpy(raw.text, given, raw.length);
    int rc = take(&raw, variable, false, ret, error);
    explicit_bzero(&raw, sizeof raw);
    return rc;
}

/* The mark stays a part of the secret, or an upgraded member would be refused by the others. Instead
 * each member also accepts its secret with the mark added or removed. */
static void accept_other_form(struct cluster_secrets *secrets)
{
    static const char mark[] = "\xef\xbb\xbf";
    struct slice bare = utf8_without_mark(cluster_secret_slice(&secrets->own));
    size_t added = bare.length == secrets->own.length ? sizeof mark - 1 : 0;
    if (added + bare.length > CLUSTER_SECRET_MAX)
        return;
    memcpy(secrets->also.bytes, mark, added);
    memcpy(secrets->also.bytes + added, bare.data, bare.length);
    secrets->also.length = added + bare.length;
}

void cluster_secrets_warn(const struct cluster_secrets *secrets)
{
    struct slice own = cluster_secret_slice(&secrets->own);
    if (utf8_without_mark(own).length < own.length)
        LOG_WARN("node", "the cluster secret begins with a byte order mark: "
                         "members during a change of the secret take it for another one than the "
                         "same text without the mark");
    else if (own.length > 0 && own.data[0] == 0xff && own.data[1] == 0xfe && own.data[3] == 0)
        LOG_WARN("node", "the cluster secret is saved as UTF-16: members that have the same text "
                         "as UTF-8 refuse this one");
}

int cluster_secrets_read(const struct settings *settings, struct cluster_secrets *ret,
                         struct error *error)
{
    char path[PATH_MAX];
    const char *file = settings->cluster_secret_file;
    int rc =
        file != NULL ? read_file(file, false, &ret->own, error) : read_variable(&ret->own, error);
    ret->also.length = 0;
    if (rc == 0 && cluster_secret_also_path(settings, path, sizeof path))
        rc = read_file(path, true, &ret->also, error);
    if (rc == 0 && ret->own.length == 0 && ret->also.length > 0)
        rc = error_set(error, ERR_INVALID,
                       "--cluster-secret-also-file has a second secret, but there is no first: "
                       "give --cluster-secret-file");
    ret->has_second = ret->also.length > 0;
    if (rc == 0 && ret->own.length > 0 && !ret->has_second)
        accept_other_form(ret);
    return rc;
}
