#include "batch_id.h"

#include "base/codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

void batch_id(const char *first_public_id, const struct batch_item *followers, uint32_t count,
              char ret_id[BATCH_ID_SIZE])
{
    struct encoder ids = {0};
    encoder_bytes(&ids, slice_text(first_public_id));
    for (uint32_t i = 0; i < count; i++) {
        encoder_u8(&ids, ' ');
        encoder_bytes(&ids, slice_text(followers[i].public_id));
    }
    XXH128_hash_t hash = XXH3_128bits(ids.data, ids.length);
    encoder_close(&ids);
    snprintf(ret_id, BATCH_ID_SIZE, BATCH_ID_PREFIX "%016" PRIx64 "%016" PRIx64, hash.high64,
             hash.low64);
}
