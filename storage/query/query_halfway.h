/* query_halfway.h - finds the replays that may have left a mirror's receiver with old messages.
 * Thread: the view's. */
#ifndef POSTOFFICE_STORAGE_QUERY_HALFWAY_H
#define POSTOFFICE_STORAGE_QUERY_HALFWAY_H

#include "storage/query/query.h"

struct halfway {
    struct replay replay;
    uint64_t first_id; /* The message from which a replay repairs it; 0: from the beginning. */
};

/* Returns the replays of mirrors that have stopped halfway, and that no later replay has repeated. It
 * leaves out those whose messages are all removed, because no replay could repair them. */
int query_halfway(struct view *view, struct arena *arena, struct halfway **ret_all,
                  uint32_t *ret_count, struct error *error);

#endif
