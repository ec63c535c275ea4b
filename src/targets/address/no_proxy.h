/* no_proxy.h - the targets that are reached without the proxy, as people write them in NO_PROXY;
 * without I/O.
 *
 *     example.com      this host, and the names below it
 *     .example.com     the names below it alone; also *.example.com
 *     10.0.0.0/8       URLs with such an address; also a single one
 *     *                all targets
 *
 * A name is never compared by its addresses: what a name server says does not decide which way a
 * request goes.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_NO_PROXY_H
#define POSTOFFICE_TARGETS_NO_PROXY_H

#include "address_policy.h"

enum no_proxy_kind {
    NO_PROXY_HOST,
    NO_PROXY_BELOW,
    NO_PROXY_RANGE,
    NO_PROXY_ALL,
};

struct no_proxy_entry {
    enum no_proxy_kind kind;
    struct slice host; /* The host, borrowed, without a dot at either end. */
    struct address_range range;
};

struct no_proxy {
    struct no_proxy_entry entries[BOUND_TARGET_RANGES];
    uint32_t count;
};

/* Reads one entry, which keeps pointing to the text. Returns false if it is none of the forms
 * above. */
bool no_proxy_parse(const char *text, struct no_proxy_entry *ret_entry);

bool no_proxy_has(const struct no_proxy *list, const struct endpoint *target);

#endif
