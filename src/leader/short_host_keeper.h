/* short_host_keeper.h - keeps this process's short hosts (src/targets/address/reached_hosts.h) and
 * those of the cluster alike: it loads the catalog's list, and a leader proposes the hosts that are
 * new. While the feature level is too low, those wait in memory.
 * Thread: the loop. */
#ifndef POSTOFFICE_LEADER_SHORT_HOST_KEEPER_H
#define POSTOFFICE_LEADER_SHORT_HOST_KEEPER_H

#include "src/replication/proposer.h"
#include "storage/query/catalog.h"

struct short_host_keeper {
    const struct catalog *catalog;
    struct proposer *proposer;
    bool is_loaded; /* The process has the catalog's list. */
};

void short_host_keeper_applied(struct short_host_keeper *keeper, const struct applied *applied);

/* Call it in each turn of the loop before delivery runs. A host is then in the log before the
 * outcome of its first delivery. */
void short_host_keeper_turn(struct short_host_keeper *keeper);

#endif
