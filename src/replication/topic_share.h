/* topic_share.h - refuses the largest topic before the store is full, so that the others go on.
 *
 * A topic's *share* is 16 times the space that is left. Above it, the topic is refused as at a quota.
 * So one large topic stops at 94 % of the store, two stop at 48 % each, and a small one goes on until
 * the store is full. Nothing is removed, and apply knows nothing of this rule.
 *
 * The space that is left is that of a majority, because a minority may fill up (src/leader/disk_choice.h).
 * What a full disk would free counts as space too (src/leader/retention.h), because a share would
 * otherwise keep the disk from ever filling up and freeing it.
 * No space is kept while only one topic has messages or publishers.
 * Thread: the loop; no I/O. */
#ifndef POSTOFFICE_REPLICATION_TOPIC_SHARE_H
#define POSTOFFICE_REPLICATION_TOPIC_SHARE_H

#include "storage/query/catalog.h"
#include "watermarks.h"

enum { TOPIC_SHARE_TIMES = 16 };

/* What the leader's last check of the disks has found. A zeroed struct limits no topic. */
struct topic_share {
    bool is_contested;   /* The result of topic_share_is_contested(). */
    uint64_t room_bytes; /* These two are as in struct disk_choice. */
    bool can_hand_over;
    uint64_t spared_bytes; /* As in struct retention. */
    /* The share for which a polled message was refused since that check; 0: none was. */
    uint64_t refused_bytes;
};

/* The reason that is given for a refusal. */
#define TOPIC_SHARE_REASON "the store is nearly full, and keeps the rest for smaller topics"

/* Returns whether several topics have messages or publishers. The topic of operational events does
 * not count, because those may use the reserve. */
bool topic_share_is_contested(const struct catalog *catalog, struct slice events_topic);

/* Returns the size above which a topic is refused; UINT64_MAX: there is none. */
uint64_t topic_share_bytes(const struct topic_share *share, const struct writer_statistics *now,
                           const struct watermarks *limits);

#endif
