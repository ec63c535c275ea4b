/* state_check.h - finds out whether a member's state differs from that of the cluster.
 *
 * Members apply the same entries, so their state hashes must be equal at the same entry. Only a
 * majority of all voters can say which hash is right.
 * No I/O. Thread: any. */
#ifndef POSTOFFICE_STATE_STATE_CHECK_H
#define POSTOFFICE_STATE_STATE_CHECK_H

#include "storage/db/state_marks.h"

enum state_verdict {
    STATE_FITS,     /* The hashes agree, or there is nothing to compare. */
    STATE_WRONG,    /* A majority of the voters has another hash than this node. */
    STATE_DISPUTED, /* The hashes differ, and none has a majority. */
};

/* Compares this node's state hashes (`own`) with those of other voters (`others`). These `count`
 * voters run the same version as this node. `voters` is the number of all voters in the cluster,
 * and `votes` is true if this node is a voter. If the hashes differ, *ret_index is set to the log
 * index of the difference. */
enum state_verdict state_check(const struct state_marks *own, bool votes,
                               const struct state_marks *const *others, uint32_t count,
                               uint32_t voters, uint64_t *ret_index);

#endif
