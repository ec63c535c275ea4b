/* khash.h - stands in for the header that <h2o/http2_internal.h> includes and that Debian does not
 * ship. It can only look into h2o's table of streams. */
#ifndef POSTOFFICE_HTTP_H2O_INCLUDE_KHASH_H
#define POSTOFFICE_HTTP_H2O_INCLUDE_KHASH_H

#include <stdint.h>

struct stream_table {
    uint32_t bucket_count, count, occupied, limit;
    uint32_t *flags; /* Two bits a bucket; both are clear if it is in use. */
    uint64_t *keys;
    void **values;
};

typedef uint32_t khiter_t;

static inline int stream_table_has(const struct stream_table *table, khiter_t bucket)
{
    return (table->flags[bucket / 16] >> (bucket % 16 * 2) & 3) == 0;
}

/* Starts at the bucket that the key has unless it collided. */
static inline khiter_t stream_table_find(const struct stream_table *table, uint64_t key)
{
    for (uint32_t i = 0; i < table->bucket_count; i++) {
        khiter_t bucket = (khiter_t)((key + i) & (table->bucket_count - 1));
        if (stream_table_has(table, bucket) && table->keys[bucket] == key)
            return bucket;
    }
    return table->bucket_count;
}

#define KHASH_MAP_INIT_INT64(name, value)
#define khash_t(name) struct stream_table
#define kh_get(name, table, key) stream_table_find(table, key)
#define kh_end(table) ((table)->bucket_count)
#define kh_val(table, bucket) ((table)->values[bucket])

#endif
