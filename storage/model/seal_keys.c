#include "seal_keys.h"

#include "base/base64.h"
#include "base/slice_parse.h"
#include "base/utf8.h"

#include <inttypes.h>
#include <openssl/core_names.h>
#include <openssl/kdf.h>
#include <openssl/params.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

/* ---- The file ---- */

static bool derive(uint8_t secret[SEAL_KEY_SIZE], const char *purpose, uint8_t *ret, size_t size)
{
    char digest[] = "SHA256", info[64];
    int length = snprintf(info, sizeof info, "postoffice secrets 1 %s", purpose);
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, secret, SEAL_KEY_SIZE),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, info, (size_t)length),
        OSSL_PARAM_construct_end(),
    };
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
    EVP_KDF_CTX *context = kdf == NULL ? NULL : EVP_KDF_CTX_new(kdf);
    bool done = context != NULL && EVP_KDF_derive(context, ret, size, parameters) == 1;
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    return done;
}

static int key_parse(struct slice line, uint32_t number, struct seal_key *ret, struct error *error)
{
    uint8_t secret[2 * SEAL_KEY_SIZE], id[sizeof ret->id];
    size_t length = 0;
    int rc = 0;
    *ret = (struct seal_key){0};
    if (slice_is(line, "none"))
        return 0;
    if (base64_size(line.length) > sizeof secret || !base64_decode(line, secret, &length) ||
        length != SEAL_KEY_SIZE)
        rc = error_set(error, ERR_INVALID,
                       "line %u is neither a key from `openssl rand -base64 32' nor \"none\"",
                       number);
    else if (derive(secret, "id", id, sizeof id) &&
             derive(secret, "cipher", ret->cipher, sizeof ret->cipher) &&
             derive(secret, "session", ret->session, sizeof ret->session))
        ret->id = get_key_u64(id) | UINT64_C(1) << 63;
    else
        rc = error_set(error, ERR_UNAVAILABLE, "OpenSSL cannot derive keys with HKDF-SHA256");
    explicit_bzero(secret, sizeof secret);
    return rc;
}

int seal_file_parse(struct slice text, struct seal_file *ret, struct error *error)
{
    ret->count = 0;
    text = utf8_without_mark(text);
    for (uint32_t number = 1; text.length > 0; number++) {
        struct slice line = slice_take_until(&text, '\n');
        line.length -= line.length > 0 && line.data[line.length - 1] == '\r';
        line = slice_trim(line);
        if (line.length == 0 || line.data[0] == '#')
            continue;
        if (ret->count == BOUND_SEAL_FILE_KEYS)
            return error_set(error, ERR_TOO_LARGE, "it has more than %d keys",
                             BOUND_SEAL_FILE_KEYS);
        int rc = key_parse(line, number, &ret->keys[ret->count++], error);
        if (rc != 0)
            return rc;
    }
    return ret->count > 0 ? 0 : error_set(error, ERR_INVALID, "it has no key");
}

/* ---- The keys of a process ---- */

const struct seal_key *seal_keys_find(const struct seal_keys *keys, uint64_t id)
{
    for (uint32_t i = atomic_load(&keys->count); i-- > 0;)
        if (keys->all[i].id == id)
            return &keys->all[i];
    return NULL;
}

static bool is_new(const struct seal_keys *keys, const struct seal_key *key)
{
    return key->id != 0 && seal_keys_find(keys, key->id) == NULL;
}

int seal_keys_take(struct seal_keys *keys, const struct seal_file *file, struct error *error)
{
    uint32_t count = atomic_load(&keys->count);
    for (uint32_t i = 0; i < file->count; i++)
        count += is_new(keys, &file->keys[i]);
    if (count > BOUND_SEAL_KEYS)
        return error_set(error, ERR_TOO_LARGE,
                         "this process cannot hold more than %d keys: restart it", BOUND_SEAL_KEYS);
    for (uint32_t i = 0; i < file->count; i++) {
        if (!is_new(keys, &file->keys[i]))
            continue;
        keys->all[atomic_load(&keys->count)] = file->keys[i];
        atomic_fetch_add(&keys->count, 1);
    }
    keys->first = file->keys[0].id;
    return 0;
}

int seal_keys_require(const struct seal_keys *keys, uint64_t id, struct error *error)
{
    char text[SEAL_ID_TEXT_SIZE];
    if (id == 0 || seal_keys_find(keys, id) != NULL)
        return 0;
    return error_set(error, ERR_FORBIDDEN,
                     "the secrets are encrypted with key %s, which this node lacks: add it to "
                     "--secrets-key-file. If it is lost, see --without-secrets of `postoffice "
                     "restore' and `postoffice recover'",
                     seal_id_text(id, text));
}

const char *seal_id_text(uint64_t id, char text[SEAL_ID_TEXT_SIZE])
{
    if (id == 0)
        snprintf(text, SEAL_ID_TEXT_SIZE, "none");
    else
        snprintf(text, SEAL_ID_TEXT_SIZE, "%016" PRIx64, id);
    return text;
}

void seal_nonce_new(uint8_t ret_nonce[SEAL_NONCE_SIZE])
{
    if (getrandom(ret_nonce, SEAL_NONCE_SIZE, 0) != SEAL_NONCE_SIZE)
        abort(); /* Never for so few bytes (getrandom(2)). */
}
