/* outdated.h - reads from the data directory the facts that in_place.h needs. It also keeps
 * the mark DIR/outdated, so that a member can continue after a crash. Thread: any; it waits
 * for the disk. */
#ifndef POSTOFFICE_JOIN_OUTDATED_H
#define POSTOFFICE_JOIN_OUTDATED_H

#include "raft/net/join.h"
#include "src/datadir/data_dir.h"
#include "src/join/in_place.h"

/* Describes the old state of this node, which has sent `request` and now gets a snapshot of
 * the log `log_id`. The caller adds the snapshot's figures, the free space and the voters. */
struct in_place outdated_inspect(const struct data_dir *dir, const struct join_request *request,
                                 uint64_t log_id);

int outdated_mark(const struct data_dir *dir, struct state_id state, struct error *error);
void outdated_unmark(const struct data_dir *dir);
/* Returns whether the state that `request` describes is marked as outdated. */
bool outdated_is_marked(const struct data_dir *dir, const struct join_request *request);

#endif
