#include "session_secret.h"

#include "base/atomic_file.h"
#include "base/logger.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { SECRET_BYTES = SEAL_KEY_SIZE };

/* False: there is no such file, or it has another length. */
static bool read_secret(const char *path, uint8_t secret[SECRET_BYTES])
{
    uint8_t bytes[SECRET_BYTES + 1];
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    ssize_t length = read(file, bytes, sizeof bytes);
    close(file);
    if (length != SECRET_BYTES)
        return false;
    memcpy(secret, bytes, SECRET_BYTES);
    explicit_bzero(bytes, sizeof bytes);
    return true;
}

static void make_secret(const char *path, uint8_t secret[SECRET_BYTES])
{
    struct error error = {0};
    if (getrandom(secret, SECRET_BYTES, 0) != SECRET_BYTES)
        abort(); /* Never for so few bytes (getrandom(2)). */
    if (atomic_file_replace(path, 0600, slice_of(secret, SECRET_BYTES), &error) != 0)
        LOG_WARN("node",
                 "cannot save the session secret; users of the web admin must sign in again after "
                 "a restart",
                 FIELD_TEXT("error", error.text));
}

void session_secret_load(const struct settings *settings, const struct cluster_secrets *secrets,
                         const struct seal_keys *seal_keys, struct session_keys *keys)
{
    char path[PATH_MAX];
    uint8_t secret[SECRET_BYTES];
    if (secrets->own.length > 0) {
        session_keys_set(keys, cluster_secret_slice(&secrets->own),
                         cluster_secret_slice(&secrets->also));
        return;
    }
    snprintf(path, sizeof path, "%.4000s/session-key", settings->data_dir);
    const struct seal_key *key = seal_keys_find(seal_keys, seal_keys->first);
    if (key != NULL) {
        memcpy(secret, key->session, sizeof secret);
        /* Older copies of the disk have it, so it must not come into use again. */
        (void)unlink(path);
    } else if (!read_secret(path, secret)) {
        make_secret(path, secret);
    }
    session_keys_set(keys, slice_of(secret, sizeof secret), slice_of(NULL, 0));
    explicit_bzero(secret, sizeof secret);
}
