/* short_hosts.h - the hosts with a dot that the cluster has reached through a search domain.
 *
 * Such a name, for example orders.shop, may also be a stranger's public domain. So no node sends to
 * the name alone any more (src/targets/address/reached_hosts.h), also after a restart or a failover.
 *
 * A list has the hashes of the hosts as u64, the oldest first, and at most BOUND_SHORT_HOSTS.
 * A hash is *sure* if the answer of the name server was no alias of the name alone. Then the list has
 * its complement. Before FEATURE_LEVEL_SURE_HOSTS, nodes also stored hosts that were found by such an
 * alias, so a plain hash may be that of a public host.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_SHORT_HOSTS_H
#define POSTOFFICE_STORAGE_MODEL_SHORT_HOSTS_H

#include "base/codec.h"

/* Returns the hash under which a host is stored. Case does not matter. */
uint64_t short_host_hash(const char *host);
static inline uint64_t short_host_sure(uint64_t hash)
{
    return ~hash;
}

/* Appends the hash, unless the list has it. A full list loses its oldest hash. */
void short_hosts_add(struct encoder *list, uint64_t hash);

#endif
