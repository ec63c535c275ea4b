#include "keys_limit.h"

#include "base/bounds.h"

#include <sys/param.h>

enum { KEY_BYTES = 400 }; /* Only very long keys take more. */

uint32_t keys_limit(uint64_t disk_bytes, uint64_t store_bytes_max, uint64_t keys, uint64_t bytes)
{
    uint64_t room = MIN(disk_bytes / 2, store_bytes_max / 4 * 3);
    uint64_t fitting = room / MAX(KEY_BYTES, bytes / MAX(keys, BOUND_IDEMPOTENCY_KEYS));
    /* In large steps, so that it does not follow each file that comes or goes. */
    fitting -= fitting % BOUND_IDEMPOTENCY_KEYS;
    /* If the room has shrunk, new keys may still replace those that expire. */
    fitting = MAX(fitting, keys);
    return (uint32_t)MIN(MAX(fitting, BOUND_IDEMPOTENCY_KEYS), BOUND_IDEMPOTENCY_KEYS_GROWN);
}
