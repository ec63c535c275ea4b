/* node.h - one node: the real replica, store, proposer, catalog and leadership, wired as in
 * src/node, on a simulated clock, disk and network.
 *
 *   node.c              start and stop, the loop's turn, messages and the disk
 *   node_store.c        the store's writer and its readers
 *   node_delivery.c     the port below the leadership, requests to receivers
 *   node_maintenance.c  replays, retention, purges
 *   node_cluster.c      what proposer and leadership need of raft/cluster
 *   node_level.c        the version of its program, and the feature level
 *   node_join.c         joining, and snapshots
 *
 * Each node has its own clocks, which drift a little. */
#ifndef POSTOFFICE_TESTS_SIM_NODE_H
#define POSTOFFICE_TESTS_SIM_NODE_H

#include "damage.h"
#include "disk.h"
#include "network.h"
#include "pullers.h"
#include "raft/cluster/bootstrap.h"
#include "raft/cluster/cluster.h"
#include "raft/cluster/sender.h"
#include "raft/core/replica.h"
#include "secrets.h"
#include "src/delivery/scheduler/leadership_transfer.h"
#include "src/leader/purge.h"
#include "src/leader/retention.h"
#include "src/replication/proposer.h"
#include "storage/apply/store.h"
#include "storage/copy/copy.h"
#include "storage/query/link_intake.h"

struct world;

enum { NODE_JOBS = 3 }; /* Purges, replays, retention. */

/* Stands in for raft/cluster. src/replication/proposer is linked against it. */
struct cluster {
    struct node *node;
};

struct transfer {
    bool active;
    bool asked;
    uint64_t term;
    uint64_t due_ms;
};

/* Entries that wait to be applied. */
struct applying {
    struct applying *next;
    struct entry entry;
};

/* Events that arrived while the process was paused. */
struct waiting {
    struct event **events;
    size_t count;
    size_t capacity;
};

/* The address that a member's newest incarnation has announced. */
struct address {
    uint64_t raft_id;
    uint64_t configuration; /* Index of the newest configuration at that time. */
    char text[16];
};

/* Stands in for src/join and the folder `incoming`. */
struct joining {
    /* Lost in a crash. */
    bool behind;                /* It lacks entries that no log has any more. */
    uint32_t leader;            /* Node id from the last redirect; 0: none. */
    uint64_t request;           /* Number of the last join request. */
    struct copy_loader *loader; /* Loads the snapshot that answers it. */
    uint64_t waits_since_ms;    /* Since when it has waited to bootstrap a cluster that exists. */
    struct address heard[NODES_MAX];
    /* Durable: the snapshot that the next start installs. */
    bool ready;
    struct log_base base;
    uint64_t log_id;
};

struct node {
    struct world *world;
    unsigned number; /* From 0. */
    uint32_t id;     /* number + 1, unless it was mistyped. */
    char address[16];
    char directory[96];
    /* The machine. */
    uint64_t clock_offset;
    int64_t clock_ppm;
    int64_t wall_offset;
    struct disk disk;
    bool gone;     /* Its disk has failed: it does not come back. */
    bool away;     /* It was removed: nobody starts it. */
    bool newcomer; /* It will join an existing cluster. */
    struct joining joining;
    struct node_secrets secrets;
    enum damage damage;
    bool has_gap;             /* An entry of its log is unreadable, so others need a snapshot. */
    bool differs;             /* Its DAMAGE_RARE is a divergent state, which no scrub finds. */
    bool asks_to_leave;       /* The damage was found while it ran: it asks to be removed. */
    uint64_t stepped_down_ms; /* When it last stepped down for that; 0: never. */
    uint64_t stored_index;    /* Of its store, when the process ended. */
    /* The process. */
    bool up;
    uint64_t boot;
    uint64_t paused_until_ms;
    uint64_t suspended_until_ms; /* Paused, with its clock stopped too. */
    uint64_t suspended_term;     /* It led this term when it was suspended. */
    struct waiting waiting;
    struct bootstrap bootstrap;
    struct replica *replica; /* NULL: it has no log yet. */
    struct sender senders[NODES_MAX];
    bool reading; /* It reads entries for one of the senders. */
    struct cluster cluster;
    struct catalog *catalog;
    struct proposer *proposer;
    struct link_turns link_turns; /* Of a centre. */
    struct leadership *leadership;
    struct node_pull pull;
    struct leadership_transfer leadership_transfer;
    struct transfer transfer;
    uint64_t leading_term; /* As last announced. */
    bool elected;          /* It leads once it has applied the earlier entries. */
    uint64_t in_flight;
    size_t in_flight_bytes;
    uint64_t armed_ms;  /* The replica's timer; 0: none. */
    uint64_t wake_ms;   /* The leadership's; 0: none. */
    uint64_t worked_us; /* The clock that limits its turns. */
    struct store *store;
    struct applying *applying; /* Committed, in order. */
    struct applying **applying_end;
    bool applying_now;
    bool gives_up; /* It has met damage, and stops at once. */
    bool commit_planned;
    bool committing;
    uint64_t commit_wanted; /* A reader waits for this index. */
    struct read *reads;     /* They wait for a commit. */
    uint64_t requests;      /* In flight to receivers, from this process. */
    uint32_t epoch;         /* The leadership's last epoch. */
    uint8_t program;        /* Feature level of its program. */
    /* The levels of all nodes, as this process has heard them. */
    uint8_t programs[NODES_MAX];
    bool raising;           /* A higher level is proposed. */
    bool maintenance_works; /* Scans, proposes or pauses. */
    uint32_t replay_id;
    struct purge purge;
    struct retention retention;
    /* What the oracle has seen of this process. */
    uint64_t seen_commit;
    uint64_t seen_term;
    int seen_state;
};

/* ---- The machine's clocks ---- */

uint64_t node_clock_ms(const struct node *node); /* Stands in for clock_ms(). */
uint64_t node_wall_ms(const struct node *node);
/* Returns the world's time at which the node's clock shows this; at least now. */
uint64_t node_due_ms(const struct node *node, uint64_t clock_ms);

/* Suspends the machine: the process pauses, and so does its clock_ms(). */
void node_suspend(struct node *node, uint64_t ms);
/* Returns whether it was suspended as the leader, and so may trust an expired lease. No program can
 * notice that. Once it is replaced, its requests reach no receiver here, and everything else must
 * hold. */
bool node_overslept(const struct node *node);

/* ---- Start and stop ---- */

void node_init(struct node *node, struct world *world, unsigned number);
void node_boot(struct node *node);
/* Ends the process at once; nothing more is written. */
void node_crash(struct node *node);
/* Destroys its volume. The process must be down. */
void node_wipe(struct node *node);
void node_close(struct node *node);

/* Schedules an event for the current process. */
void node_schedule(struct node *node, struct event *event, uint64_t delay_ms);
/* Does the work that an event has made possible. It runs after each of the node's events. */
void node_turn(struct node *node);

/* ---- Events ---- */

void node_receive_bootstrap(struct node *node, unsigned from, const uint8_t *bootstrap_message);
/* `from` is a Raft id. */
void node_receive(struct node *node, uint64_t from, const struct raft_message *message,
                  const struct frame_stamp *stamp, struct entry *entries);
/* Takes the first bytes of an AppendEntries. */
void node_receive_part(struct node *node, uint64_t from);
void node_vote_written(struct node *node);
void node_entries_written(struct node *node, uint64_t generation);
void node_disk_failed(struct node *node);

/* Returns the member's address in the node's newest configuration, or NULL. */
const char *node_address_of(const struct node *node, uint64_t raft_id);
/* Records the address that a member announces. One that has moved, or is only in a configuration
 * that this node lacks, must be reachable: it may be needed to commit that, or even lead. */
void node_note_address(struct node *node, uint64_t from, const char *address);
/* Returns the announced address, or else the configured one. */
const char *node_reaches_at(const struct node *node, uint64_t raft_id);

/* ---- node_join.c ---- */

/* Installs a snapshot at the start, if one is ready. */
void node_join_boot(struct node *node);
void node_join_crash(struct node *node);
/* Deletes the store and any snapshot. */
void node_join_wipe(struct node *node);
/* Starts a new, empty incarnation. */
void node_join_empty(struct node *node);
/* Sends a join request to that node. */
void node_ask(struct node *node, struct node *to, uint64_t delay_ms);

/* ---- node_cluster.c ---- */

/* Returns whether the lease holds now, by the node's own clock. */
bool node_holds_lease(const struct node *node);
void node_announce(struct node *node); /* Announces a change of leadership. */
void node_lead_when_applied(struct node *node);
void node_begin_handover(struct node *node);
void node_transfer_step(struct node *node);

/* ---- node_store.c ---- */

void node_store_open(struct node *node);
void node_store_crash(struct node *node);
/* Takes a reference. */
void node_apply(struct node *node, const struct entry *entry);
/* Drops the entries that the log no longer needs. */
void node_store_forget(struct node *node);
/* Applies and commits everything. */
void node_store_settle(struct node *node);

/* ---- node_delivery.c ---- */

struct leadership *node_leadership_new(struct node *node);

/* ---- node_maintenance.c ---- */

void node_maintenance_lead(struct node *node); /* Call it when the node begins to lead. */

/* node_level.c */
void node_level_boot(struct node *node);
void node_level_hear(struct node *node, uint64_t from);
/* Call it periodically on the leader. */
void node_level_check(struct node *node);
/* Call it after each applied entry. */
void node_level_applied(struct node *node);

#endif
