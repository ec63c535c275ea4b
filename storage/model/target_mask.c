#include "storage/model/target_mask.h"

#include "base/codec.h"
#include "base/endpoint.h"
#include "base/slice_parse.h"
#include "storage/model/model.h"
#include "storage/model/target_place.h"

#include <openssl/sha.h>

/* Returns what follows the authority. */
static struct slice path_of(struct slice url)
{
    (void)endpoint_take_scheme(&url);
    size_t length = endpoint_authority_length(url);
    return slice_of(url.data + length, url.length - length);
}

bool target_path_is_masked(struct slice url)
{
    struct slice path = url.length == 0 ? url : path_of(url);
    return slice_take_prefix(&path, "/" SECRET_MASK "-");
}

bool target_stands_for_secret(struct slice url, bool is_secret)
{
    struct slice path = url.length == 0 ? url : path_of(url);
    return is_secret ? slice_take_prefix(&path, "/" SECRET_MASK) : target_path_is_masked(url);
}

struct slice target_mask_path(struct slice url, struct arena *arena)
{
    enum { FINGERPRINT_BYTES = 6 };
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    struct encoder out = {0};
    if (url.length == 0 || target_path_is_masked(url))
        return url;
    struct slice place = target_place(url, arena);
    SHA256(place.data, place.length, digest);
    encoder_bytes(&out, slice_of(url.data, url.length - path_of(url).length));
    encoder_print(&out, "/" SECRET_MASK "-");
    for (size_t i = 0; i < FINGERPRINT_BYTES; i++)
        encoder_print(&out, "%02x", digest[i]);
    struct slice masked = arena_copy(arena, encoder_slice(&out));
    encoder_close(&out);
    return masked;
}
