#include "signature.h"

#include "base/base64.h"
#include "base/hex.h"
#include "base/memory.h"
#include "base/slice_parse.h"
#include "storage/model/model.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>

static const char prefix[] = "whsec_";

enum { PREFIX_LENGTH = sizeof prefix - 1, DIGEST_SIZE = SIGNATURE_DIGEST_SIZE };

/* ---- Secrets ---- */

bool signature_key_read(struct slice secret, struct signature_key *ret_key)
{
    enum { TEXT_MAX = (SIGNATURE_KEY_MAX + 2) / 3 * 4 };
    uint8_t bytes[TEXT_MAX / 4 * 3 + 3];
    size_t length = 0;
    if (slice_take_prefix(&secret, SECRET_TEXT_PREFIX)) {
        *ret_key = (struct signature_key){.text = secret.data, .length = secret.length};
        return secret.length > 0;
    }
    if (secret.length < PREFIX_LENGTH || secret.length - PREFIX_LENGTH > TEXT_MAX ||
        memcmp(secret.data, prefix, PREFIX_LENGTH) != 0)
        return false;
    bool good = base64_decode(slice_of(secret.data + PREFIX_LENGTH, secret.length - PREFIX_LENGTH),
                              bytes, &length) &&
                length >= SIGNATURE_KEY_MIN && length <= SIGNATURE_KEY_MAX;
    if (good) {
        memcpy(ret_key->bytes, bytes, length);
        ret_key->text = NULL;
        ret_key->length = length;
    }
    OPENSSL_cleanse(bytes, sizeof bytes);
    return good;
}

void signature_key_wipe(struct signature_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}

bool signature_secret_new(struct slice old, char secret[SIGNATURE_SECRET_SIZE])
{
    uint8_t bytes[SIGNATURE_KEY_NEW];
    if (RAND_bytes(bytes, sizeof bytes) != 1)
        return false;
    if (slice_take_prefix(&old, SECRET_TEXT_PREFIX)) {
        memcpy(secret, SECRET_TEXT_PREFIX, sizeof SECRET_TEXT_PREFIX);
        hex_encode(secret + strlen(SECRET_TEXT_PREFIX), bytes, sizeof bytes);
    } else {
        memcpy(secret, prefix, PREFIX_LENGTH);
        EVP_EncodeBlock((uint8_t *)secret + PREFIX_LENGTH, bytes, sizeof bytes);
    }
    OPENSSL_cleanse(bytes, sizeof bytes);
    return true;
}

/* ---- Signing ---- */

/* Keeps the algorithm, because fetching it costs more than a signature. */
struct signer {
    EVP_MAC *hmac;
    EVP_MAC_CTX *context;
};

struct signer *signer_new(void)
{
    struct signer *signer = memory_new_zeroed(1, sizeof *signer);
    char digest[] = "SHA256";
    OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                               OSSL_PARAM_construct_end()};
    signer->hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    signer->context = signer->hmac == NULL ? NULL : EVP_MAC_CTX_new(signer->hmac);
    if (signer->context != NULL && EVP_MAC_CTX_set_params(signer->context, parameters) != 1) {
        EVP_MAC_CTX_free(signer->context);
        signer->context = NULL;
    }
    return signer;
}

void signer_free(struct signer *signer)
{
    if (signer == NULL)
        return;
    EVP_MAC_CTX_free(signer->context);
    EVP_MAC_free(signer->hmac);
    free(signer);
}

bool signer_hmac(struct signer *signer, const struct signature_key *key, struct slice head,
                 struct slice body, uint8_t digest[DIGEST_SIZE])
{
    size_t length = 0;
    return signer->context != NULL &&
           EVP_MAC_init(signer->context, key->text != NULL ? key->text : key->bytes, key->length,
                        NULL) == 1 &&
           EVP_MAC_update(signer->context, head.data, head.length) == 1 &&
           EVP_MAC_update(signer->context, body.data, body.length) == 1 &&
           EVP_MAC_final(signer->context, digest, &length, DIGEST_SIZE) == 1 &&
           length == DIGEST_SIZE;
}

size_t signer_sign(struct signer *signer, const struct signature_key keys[SIGNATURE_KEYS],
                   const char *id, uint64_t timestamp_seconds, struct slice body,
                   char value[SIGNATURE_SIZE])
{
    char head[128];
    uint8_t digest[DIGEST_SIZE];
    int head_length = snprintf(head, sizeof head, "%s.%" PRIu64 ".", id, timestamp_seconds);
    assert(head_length > 0 && (size_t)head_length < sizeof head);
    size_t used = 0;
    for (int i = 0; i < SIGNATURE_KEYS; i++) {
        if (keys[i].length == 0)
            continue;
        if (!signer_hmac(signer, &keys[i], slice_of(head, (size_t)head_length), body, digest))
            return 0;
        if (used > 0)
            value[used++] = ' ';
        value[used++] = 'v';
        value[used++] = '1';
        value[used++] = ',';
        used += (size_t)EVP_EncodeBlock((uint8_t *)value + used, digest, DIGEST_SIZE);
    }
    return used;
}
