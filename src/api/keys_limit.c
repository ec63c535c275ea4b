#include "keys_limit.h"

#include "base/bounds.h"

#include <sys/param.h>

enum { KEY_BYTES = 400 }; /* The assumed size of a key. Only very long keys take more. */

uint32_t keys_limit(uint64_t disk_bytes, uint64_t store_bytes_max, uint64_t keys, uint64_t bytes)
{
    uint64_t room = MIN(disk_bytes / 2, store_bytes_max / 4 * 3);
    uint64_t fitting = room / MAX(KEY_BYTES, bytes / MAX(keys, BOUND_IDEMPOTENCY_KEYS));
    /* Round down in large steps, so that the limit does not change with each file on the disk. */
    fitting -= fitting % BOUND_IDEMPOTENCY_KEYS;
    /* If the space has shrunk, new keys may still replace those that expire. */
    fitting = MAX(fitting, keys);
    return (uint32_t)MIN(MAX(fitting, BOUND_IDEMPOTENCY_KEYS), BOUND_IDEMPOTENCY_KEYS_GROWN);
}
