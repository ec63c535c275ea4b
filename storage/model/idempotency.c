#include "idempotency.h"

#include <assert.h>
#include <xxhash.h>

void idempotency_hash(struct slice body, uint8_t ret_hash[REQUEST_HASH_SIZE])
{
    XXH128_canonical_t hash;
    static_assert(sizeof hash.digest == REQUEST_HASH_SIZE, "128 bits");
    XXH128_canonicalFromHash(&hash, XXH3_128bits(body.data, body.length));
    memcpy(ret_hash, hash.digest, sizeof hash.digest);
}

bool idempotency_matches(const struct idempotency *request, const uint8_t hash[REQUEST_HASH_SIZE])
{
    static const uint8_t any[REQUEST_HASH_SIZE];
    bool is_webhook =
        request->route == IDEMPOTENT_INBOX || request->route == IDEMPOTENT_INBOX_SCOPED;
    return memcmp(hash, request->request_hash, sizeof any) == 0 ||
           (is_webhook && (memcmp(hash, any, sizeof any) == 0 ||
                           memcmp(request->request_hash, any, sizeof any) == 0));
}

struct idempotency idempotency_recovered(const struct recovered_key *key)
{
    struct idempotency request = {.route = IDEMPOTENT_RECOVERY, .key = slice_of(key, sizeof *key)};
    memcpy(request.request_hash, key->message, sizeof request.request_hash);
    return request;
}

static void idempotency_serialize(struct serializer *s, struct idempotency *request)
{
    serialize_u32(s, &request->scope);
    serialize_u8(s, &request->route);
    serialize_fixed(s, request->request_hash, sizeof request->request_hash);
    serialize_rest(s, &request->key);
    serialize_check(s, request->key.length > 0 && request->key.length <= IDEMPOTENCY_KEY_MAX);
}
DEFINE_DECODER(idempotency_decode, struct idempotency, idempotency_serialize)

size_t idempotency_encoded_size(const struct idempotency *request)
{
    struct serializer measure = {.size = sizeof(uint16_t)};
    idempotency_serialize(&measure, serialize_const(request));
    return measure.size;
}

void idempotency_encode(struct encoder *out, const struct idempotency *request)
{
    assert(request->key.length > 0 && request->key.length <= IDEMPOTENCY_KEY_MAX);
    encoder_u16(out, (uint16_t)(idempotency_encoded_size(request) - sizeof(uint16_t)));
    idempotency_serialize(&(struct serializer){.out = out}, serialize_const(request));
}
