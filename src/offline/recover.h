/* recover.h - has a node go on alone, as a cluster of its own, after the others were
 * lost for good.
 *
 *     log --all entries--> store --> another identity --> a new log behind it
 *
 * Nobody is left who knows which of the last entries were committed: all that this
 * node has is kept. When what it has is in DIR/set-aside, that is put in place again; and
 * when its log or its vote is damaged, the store is what counts. A crash, or a full disk,
 * may come at any time: the same command is run again then, and until that is done the
 * node refuses to start. Thread: main; it waits for the disk. */
#ifndef POSTOFFICE_OFFLINE_RECOVER_H
#define POSTOFFICE_OFFLINE_RECOVER_H

#include "raft/join.h"
#include "raft/vote.h"
#include "src/home/data_dir.h"

enum { RECOVER_MEMBERS = 32 };

/* What there is, before anything was changed. */
struct recover_plan {
    struct data_dir dir; /* Locked. */
    struct vote vote;
    uint64_t last_index;
    uint64_t last_term;
    uint64_t applied_index; /* Of the store: the rest comes from the log. */
    struct error
        fault; /* Why not all of the log can be used; code 0: it can. */
    char address
        [MEMBER_ADDRESS_SIZE]; /* Of this node, as the members knew it. */
    struct {
        uint32_t node_id;
        char address[MEMBER_ADDRESS_SIZE];
    } others[RECOVER_MEMBERS];
    unsigned others_count;
    bool needless; /* The node is alone already, and its log is whole. */
};

/* `node_id` is for data whose vote file is lost. Errors: ERR_NOT_FOUND (no node's data),
 * ERR_LOCKED, ERR_CORRUPT (the store), ERR_IO. */
int recover_look(const char *data_dir, uint32_t node_id,
                 struct recover_plan *ret, struct error *error);
/* Goes on alone at this address. Errors: as store_apply(), ERR_IO, ERR_NO_SPACE (nothing
 * has changed). */
int recover_alone(struct recover_plan *plan, const char *address,
                  struct error *error);
void recover_close(struct recover_plan *plan);

#endif
