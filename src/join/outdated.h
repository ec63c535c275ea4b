/* outdated.h - reads from the data directory what in_place.h decides by, and keeps the mark
 * DIR/outdated, with which a member goes on after a crash. Thread: any; it waits for the disk. */
#ifndef POSTOFFICE_JOIN_OUTDATED_H
#define POSTOFFICE_JOIN_OUTDATED_H

#include "raft/net/join.h"
#include "src/datadir/data_dir.h"
#include "src/join/in_place.h"

/* Describes the old state of the node that has sent this request, and gets a snapshot of the log
 * `log_id`. The caller adds the snapshot's figures, the free space and the voters. */
struct in_place outdated_inspect(const struct data_dir *dir, const struct join_request *request,
                                 uint64_t log_id);

int outdated_mark(const struct data_dir *dir, struct state_id state, struct error *error);
void outdated_unmark(const struct data_dir *dir);
/* Returns whether the state with which a member asks is marked. */
bool outdated_is_marked(const struct data_dir *dir, const struct join_request *request);

#endif
