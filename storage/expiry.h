/* expiry.h - finds the messages of a topic that retention may remove.
 *
 * A message has expired if it arrived (or, if scheduled, was due) by the cutoff, and each of its
 * publishers has filtered it out, or has delivered or discarded it by then. Times rise with the
 * position, so a scan from the oldest message ends at the first one that is too young. It skips
 * older ones that a publisher still needs. Damage is no error: what it leaves uncertain stays.
 * Thread: the transaction's. */
#ifndef POSTOFFICE_STORAGE_EXPIRY_H
#define POSTOFFICE_STORAGE_EXPIRY_H

#include "storage/progress.h"
#include "storage/record.h"
#include "storage/run.h"

struct expiry_publisher {
    uint32_t id;
    struct progress *progress; /* Borrowed. */
};

struct expired {
    uint64_t position;
    uint64_t id;
    uint64_t key;    /* key_hash() */
    bool unreadable; /* Its key is unknown. */
};

struct expiry {
    uint32_t topic_id;
    uint64_t from;
    uint64_t upto;
    uint64_t cutoff_ms;
    /* The log's clock, and when it was set back (0: never). A time after the clock counts as the
     * moment when it was set back. */
    uint64_t clock_ms;
    uint64_t clock_set_ms;
    /* All publishers of the topic. */
    const struct expiry_publisher *publishers;
    uint32_t publisher_count;
    /* Limits the cost of one step, so that it delays no other entry. Only the leader sets a limit;
     * apply does what was proposed. */
    uint64_t bytes_max;
    uint32_t level; /* The store's feature level; needed with bytes_max. */
    /* The result. The caller provides room for EXPIRE_MAX items. */
    struct expired *expired; /* Ascending. */
    uint32_t count;
    uint32_t certain;       /* During the scan: so many of them are known to be old. */
    uint64_t examined_upto; /* The last position examined; 0: none. */
    uint64_t next;          /* Where to continue; 0: no later message has expired. */
    uint64_t bytes;         /* The body_add_cost() of the expired messages. */
};

/* Examines at most EXPIRE_MAX positions, and fewer if the topic has many publishers. */
int expiry_scan(struct transaction *transaction, struct expiry *expiry, struct error *error);

#endif
