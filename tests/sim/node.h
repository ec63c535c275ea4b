/* node.h - one node: the real replica, store, proposer, catalog and leadership,
 * wired as in src/node, on a simulated clock, disk and network.
 *
 *   node.c           life, the loop's turn, messages and the disk
 *   node_store.c     the store's writer and its readers
 *   node_delivery.c  the port below the leadership, requests to receivers
 *   node_maintenance.c replays, retention, rows of what was deleted
 *   node_cluster.c   what proposer and leadership need of raft/cluster
 *   node_level.c     the version of its program, and the feature level
 *   node_join.c      how it gets a part in the log that it has not, or no more
 *
 * Each node has clocks of its own, which go a little wrong. */
#ifndef POSTOFFICE_TESTS_SIM_NODE_H
#define POSTOFFICE_TESTS_SIM_NODE_H

#include "damage.h"
#include "disk.h"
#include "network.h"
#include "raft/bootstrap.h"
#include "raft/cluster.h"
#include "raft/replica.h"
#include "raft/sender.h"
#include "src/delivery/leadership_transfer.h"
#include "src/leader/maintenance_steps.h"
#include "src/state/proposer.h"
#include "storage/copy.h"
#include "storage/store.h"

struct world;

enum { NODE_JOBS = 3 }; /* Purges, replays, retention. */

/* What stands for raft/cluster: src/state/proposer is linked against it. */
struct cluster {
    struct node *node;
};

struct transfer {
    bool active;
    bool asked;
    uint64_t term;
    uint64_t due_ms;
};

/* Entries on their way through the store. */
struct applying {
    struct applying *next;
    struct entry entry;
};

/* Events that have come while it stands still. */
struct waiting {
    struct event **events;
    size_t count;
    size_t capacity;
};

/* Where a member says that it is: its newest life. */
struct address {
    uint64_t raft_id;
    uint64_t configuration; /* Index of the newest one then. */
    char text[16];
};

/* What stands for the door and for the folder `incoming`. */
struct joining {
    /* Of the process. */
    bool behind;                /* It lacks what no log has any more. */
    uint32_t leader;            /* Node id, as it was last told; 0. */
    uint64_t visit;             /* The number of the last one. */
    struct copy_loader *loader; /* Takes the copy that came of it. */
    uint64_t waits_since_ms;    /* To found a cluster that there is. */
    struct address heard[NODES_MAX];
    /* Durable: the state that the next start puts in place. */
    bool ready;
    struct log_base base;
    uint64_t log_id;
};

struct node {
    struct world *world;
    unsigned number; /* From 0. */
    uint32_t id;     /* number + 1, save for one that was mistyped. */
    char address[16];
    char directory[96];
    /* The machine. */
    uint64_t clock_offset;
    int64_t clock_ppm;
    int64_t wall_offset;
    struct disk disk;
    bool gone;     /* Its disk has failed: it does not come back. */
    bool away;     /* It was removed: nobody starts it. */
    bool newcomer; /* It is to become a member of a cluster that there is. */
    struct joining joining;
    enum damage damage;
    bool
        has_gap; /* An entry of its log could not be read: others need a copy. */
    bool differs; /* Its DAMAGE_RARE is another state, which no scrub finds. */
    bool leaves;  /* It was found while the node ran: it asks to be removed. */
    uint64_t gave_way_ms;  /* Because of that, as the leader; 0. */
    uint64_t stored_index; /* Of its store, when the process ended. */
    /* The process. */
    bool up;
    uint64_t boot;
    uint64_t paused_until_ms;
    uint64_t suspended_until_ms; /* The same, and its clock stands still too. */
    uint64_t suspended_term;     /* It led this term when it was suspended. */
    struct waiting waiting;
    struct bootstrap bootstrap;
    struct replica *replica; /* NULL: it waits for the first members. */
    struct sender senders[NODES_MAX];
    bool reading; /* Entries for one of them. */
    struct cluster cluster;
    struct catalog *catalog;
    struct proposer *proposer;
    struct leadership *leadership;
    struct leadership_transfer leadership_transfer;
    struct transfer transfer;
    uint64_t leading_term; /* As was last told. */
    bool elected;          /* It leads when it has applied what came before. */
    uint64_t in_flight;
    uint64_t armed_ms;  /* The replica's timer; 0: none. */
    uint64_t wake_ms;   /* The leadership's; 0: none. */
    uint64_t worked_us; /* The clock by which its turns end. */
    struct store *store;
    struct applying *applying; /* Committed, in order. */
    struct applying **applying_end;
    bool applying_now;
    bool gives_up; /* It has met damage, and ends at once. */
    bool commit_planned;
    bool committing;
    uint64_t commit_wanted; /* A reader waits for this index. */
    struct read *reads;     /* That wait for a commit. */
    uint64_t requests;      /* Under way to receivers, of this life. */
    uint32_t epoch;         /* The leadership's, as it last said. */
    uint8_t program;        /* Feature level that its program knows. */
    /* Those of all, as it has heard in this life. */
    uint8_t programs[NODES_MAX];
    bool raising;           /* A higher level is proposed. */
    bool maintenance_works; /* Scans, proposes or pauses. */
    struct maintenance_cursor cursors[NODE_JOBS];
    /* What the oracle has seen of this life. */
    uint64_t seen_commit;
    uint64_t seen_term;
    int seen_state;
};

/* ---- The machine's clocks ---- */

uint64_t node_clock_ms(const struct node *node); /* As clock_ms(). */
uint64_t node_wall_ms(const struct node *node);
/* When its clock_ms() will show this; not before now. */
uint64_t node_due_ms(const struct node *node, uint64_t clock_ms);

/* Suspends the machine: the process stands still, and its clock_ms() with it. */
void node_suspend(struct node *node, uint64_t ms);
/* Returns whether it was suspended as the leader, and so may trust in a lease that is
 * over. No program can notice that: once it is replaced, its requests reach no
 * receiver here, and everything else must hold. */
bool node_overslept(const struct node *node);

/* ---- Life ---- */

void node_init(struct node *node, struct world *world, unsigned number);
void node_boot(struct node *node);
/* The process ends at once; nothing more is written. */
void node_crash(struct node *node);
/* Its volume is lost; the process is down. */
void node_wipe(struct node *node);
void node_close(struct node *node);

/* Adds an event of this life of the process. */
void node_plan(struct node *node, struct event *event, uint64_t delay_ms);
/* What the events have made possible is done. After each event of its own. */
void node_turn(struct node *node);

/* ---- Events ---- */

void node_hear(struct node *node, unsigned from, const uint8_t *statement);
/* Of this life of a member. */
void node_receive(struct node *node, uint64_t from,
                  const struct raft_message *message,
                  const struct frame_stamp *stamp, struct entry *entries);
void node_vote_written(struct node *node);
void node_entries_written(struct node *node, uint64_t generation);
void node_disk_failed(struct node *node);

/* Where its newest configuration has this member; NULL: it is none. */
const char *node_address_of(const struct node *node, uint64_t raft_id);
/* That one says where it is. One that has moved, or is a member by a
 * configuration that this node has not got yet, must be reached all the same: it
 * may be needed for that, or even lead. */
void node_note_address(struct node *node, uint64_t from, const char *address);
/* Where it reaches that one: as it has said, or as above. */
const char *node_reaches_at(const struct node *node, uint64_t raft_id);

/* ---- node_join.c ---- */

/* It begins: with another state, if one is ready. */
void node_join_boot(struct node *node);
void node_join_crash(struct node *node);
/* Nothing is left of any state. */
void node_join_wipe(struct node *node);
/* Another life, which has nothing. */
void node_join_anew(struct node *node);
/* It asks at that one's door. */
void node_visit(struct node *node, struct node *to, uint64_t delay_ms);

/* ---- node_cluster.c ---- */

/* Whether the lease holds at this moment by the node's own clock. */
bool node_holds_lease(const struct node *node);
void node_announce(struct node *node); /* Leading, or no more. */
void node_lead_when_applied(struct node *node);
void node_give_away(struct node *node);
void node_transfer_step(struct node *node);

/* ---- node_store.c ---- */

void node_store_open(struct node *node);
void node_store_crash(struct node *node);
/* Takes a reference. */
void node_apply(struct node *node, const struct entry *entry);
/* Lets go of what the log need not have any more. */
void node_store_forget(struct node *node);
/* Everything is in the store and can be seen. */
void node_store_settle(struct node *node);

/* ---- node_delivery.c ---- */

struct leadership *node_leadership_new(struct node *node);

/* ---- node_chores.c ---- */

void node_maintenance_lead(struct node *node); /* It leads from now on. */

/* node_level.c */
void node_level_boot(struct node *node);
void node_level_hear(struct node *node, uint64_t from);
/* While it leads, now and then. */
void node_level_check(struct node *node);
/* Behind each applied entry. */
void node_level_applied(struct node *node);

#endif
