#include "secrets_key_file.h"

#include "base/codec.h"
#include "base/logger.h"
#include "base/pipe_copy.h"

#include <errno.h>
#include <stdio.h>

enum { FILE_BYTES = 16 * 1024 };

int secrets_key_file_read(const char *path, struct seal_file *ret, struct error *error)
{
    char text[FILE_BYTES + 1];
    int rc;
    const char *source = pipe_copy_renew(path, error);
    if (source == NULL)
        return error_wrap(error, ERR_INVALID, "--secrets-key-file");
    FILE *file = fopen(source, "re");
    if (file == NULL)
        return error_system(error, errno, "--secrets-key-file");
    setvbuf(file, NULL, _IONBF, 0); /* Its buffer would not be wiped. */
    size_t length = fread(text, 1, sizeof text, file);
    if (ferror(file))
        rc = error_system(error, errno, "cannot read it");
    else if (length > FILE_BYTES)
        rc = error_set(error, ERR_TOO_LARGE, "it has more than %d bytes", FILE_BYTES);
    else
        rc = seal_file_parse(slice_of(text, length), ret, error);
    fclose(file);
    explicit_bzero(text, sizeof text);
    /* Only a path that could be opened is repeated: another may be the key itself. */
    return rc == 0 ? 0 : error_wrap(error, rc, "--secrets-key-file %s", path);
}

int secrets_key_file_take(struct seal_keys *keys, const struct seal_file *file,
                          uint64_t cluster_key, struct error *error)
{
    struct encoder ids = {0};
    char id[SEAL_ID_TEXT_SIZE];
    bool has_cluster_key = cluster_key == 0;
    int rc = seal_keys_take(keys, file, error);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < file->count; i++) {
        has_cluster_key |= file->keys[i].id == cluster_key;
        encoder_print(&ids, "%s%s", i > 0 ? "," : "", seal_id_text(file->keys[i].id, id));
    }
    LOG_INFO("node", "keys for secrets read", FIELD_TEXT("keys", encoder_text(&ids)));
    encoder_close(&ids);
    if (!has_cluster_key)
        LOG_WARN("node",
                 "--secrets-key-file lacks the key that is in use: put it on a later line. Backups "
                 "need it, and so does a restart until all secrets have the new key",
                 FIELD_TEXT("key", seal_id_text(cluster_key, id)));
    return 0;
}
