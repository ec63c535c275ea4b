/* restore.h - turns the store of a backup into the beginning of another cluster.
 *
 * The cluster that it is from may still live: so the new one gets an identity of its
 * own, and unless it is to take over at once, it sends nothing and takes no messages
 * away from applications.
 * If the log's clock is ahead of `now_ms` by more than a minute, it is set back.
 * Thread: the store's writer; no cluster uses the store yet. */
#ifndef POSTOFFICE_STORAGE_RESTORE_H
#define POSTOFFICE_STORAGE_RESTORE_H

#include "storage/store.h"

#define RESTORED_REASON "restored" /* Of the publishers' pauses. */
/* A followed file of definitions starts no delivery and no recovery while a publisher has
 * that reason, or while this topic exists. The topic is only made where the pauses do not
 * show the whole hold: recovery was switched off, or there was nothing to pause. */
#define RESTORED_TOPIC "postoffice.restored"

struct restoration {
    uint8_t cluster_id[16]; /* Random, as the next one. */
    uint64_t id_space;      /* For new messages (id_space.h). */
    uint64_t now_ms;
    bool
        hold; /* Pauses all publishers, and stops recovery from origin hosts. */
};

struct restored {
    uint32_t topics;
    uint32_t publishers;
    uint32_t
        publishers_paused; /* Of them now; the others were paused before. */
    uint32_t recoveries_stopped;
    bool marked; /* With RESTORED_TOPIC. */
};

/* Raises the feature level to FEATURE_LEVEL_RESTORE at least, and makes all of it
 * durable. Errors: as store_apply(); ERR_TOO_LARGE: it was restored too often. */
int store_restore(struct store *store, const struct restoration *restoration,
                  struct restored *ret_restored, struct error *error);

#endif
