/* keys_limit.h - how many idempotency keys a leader keeps if --max-idempotency-keys is not set.
 *
 * Keys must not fill the store: messages without a key would then be refused too.
 * Thread: any; no state. */
#ifndef POSTOFFICE_API_KEYS_LIMIT_H
#define POSTOFFICE_API_KEYS_LIMIT_H

#include <stdint.h>

/* Returns how many keys fit in half of the disk space that the store can use, and in three
 * quarters of its size limit. `keys` and `bytes` are the number and size of the keys stored
 * now. */
uint32_t keys_limit(uint64_t disk_bytes, uint64_t store_bytes_max, uint64_t keys, uint64_t bytes);

#endif
