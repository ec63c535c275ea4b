#include "short_hosts.h"

#include "base/bounds.h"

#include <ctype.h>
#include <string.h>
#include <xxhash.h>

uint64_t short_host_hash(const char *host)
{
    char lower[256];
    size_t length = 0;
    for (; host[length] != '\0' && length < sizeof lower; length++)
        lower[length] = (char)tolower((unsigned char)host[length]);
    return XXH3_64bits(lower, length);
}

void short_hosts_add(struct encoder *list, uint64_t hash)
{
    for (size_t at = 0; at + sizeof hash <= list->length; at += sizeof hash)
        if (get_u64(list->data + at) == hash)
            return;
    if (list->length >= BOUND_SHORT_HOSTS * sizeof hash) {
        list->length -= sizeof hash;
        memmove(list->data, list->data + sizeof hash, list->length);
    }
    encoder_u64(list, hash);
}
