/* oracle.h - the invariants, at every moment and at the end. The first violation is recorded and
 * ends the run.
 *
 *   one leader per term, and one vote per voter and term
 *   no message claims what is not yet durable
 *   a committed entry is durable on a majority, and all logs agree on it
 *   one voter changes at a time, and is promoted only with the whole log; no two
 *     incarnations of a node vote; no member is evicted (oracle_members.c)
 *   nothing is sent without a grant, beyond the window, by a leader that could
 *     have been replaced, or before its takeover; no duplicate is unmarked
 *   of ordered messages that were opened together, none is sent before the
 *     earlier ones are settled, except behind them in one request
 *   no request starts in a pause, for a deleted publisher, against Retry-After
 *     or beyond the rate; under at_most_once nothing reaches its receiver twice
 *     unless an operator asked for it; scheduled messages wait for their time
 *   no request begins for a message that a user has stopped (oracle_stop.h)
 *   nothing is granted to a receiver that does not poll (pullers.c)
 *   in the log: filters, orderings, attempt limits (ledger_delivery.c); replays
 *     take exactly what they were asked for (ledger_replay.c); only unneeded or
 *     deleted messages are removed (ledger_topics.c)
 *   no entry changes more rows than its bound (oracle_work.c)
 *   after every entry all counters equal those of the naive model
 *   at the end nothing acknowledged is lost, all is delivered, nothing is left of
 *     what was deleted, and all nodes agree */
#ifndef POSTOFFICE_TESTS_SIM_ORACLE_H
#define POSTOFFICE_TESTS_SIM_ORACLE_H

#include "raft/core/entry.h"

#include <raft.h>

struct node;
struct world;
struct delivery_send;
struct command_result;
struct copy_head;
struct options_version;

enum { TERMS_MAX = 4096, SIM_NODES = 6, SIM_PUBLISHERS = 8, WIRE_KEPT = 64 };

/* The requests to one publisher in one epoch, by the node's own clock. */
struct requests {
    uint64_t stopped_index; /* The last pause or resumption, which ends a Retry-After. */
    uint64_t process;       /* The node's process. */
    uint32_t epoch;
    const struct options_version *options_version;
    uint64_t held_until_ms;
    uint64_t count;
    uint64_t begun_ms[WIRE_KEPT]; /* The last ones, in a ring. */
};

/* A node's vote in a term, and the incarnation that cast it. */
struct ballot {
    uint64_t voter;
    uint64_t candidate;
};

struct oracle {
    struct requests wires[SIM_PUBLISHERS + 1];
    uint64_t leader_of[TERMS_MAX];             /* Process and node; 0: none. */
    struct ballot votes[TERMS_MAX][SIM_NODES]; /* By node id, from 1. */
    uint64_t elected_term;                     /* The highest term that had a leader. */
    uint64_t acknowledged_index;               /* From the last message that was sent. */
    uint64_t log_id;
    unsigned founded;
    uint64_t ended_ms[SIM_NODES]; /* When its last process ended. */
};

void oracle_violate(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- Raft ---- */

void oracle_founded(struct node *node, uint64_t log_id);
void oracle_message(struct node *node, const struct raft_message *message);
void oracle_appends(struct node *node, const struct entry *entries, size_t count);
/* The node writes a CHANGE. */
void oracle_changes(struct node *node, const struct entry *entry);
/* The node has loaded a whole snapshot. */
void oracle_snapshot(struct node *node, const struct copy_head *head);
/* The node's log starts again after this base. */
void oracle_rebases(struct node *node, const struct log_base *base);
void oracle_told_removed(struct node *node);
/* The node's replica leads, with its barrier committed. */
void oracle_leads(struct node *node, uint64_t term);
void oracle_handed(struct node *node, const struct entry *entry);
void oracle_check(struct node *node); /* Call it after each of the node's turns. */
void oracle_asked(struct node *node); /* The node has asked another one to lead. */
void oracle_crashed(struct node *node);

/* ---- Deliveries ---- */

/* The leadership dispatches a request, which goes out a moment later. */
void oracle_dispatches(struct node *node, uint32_t publisher_id);
/* A request starts. It was dispatched when entry `sent_index` was applied. */
void oracle_begins(struct node *node, const struct delivery_send *send, uint64_t sent_index);
/* The receiver of such a request answers with Retry-After. */
void oracle_held(struct node *node, const struct delivery_send *send, uint64_t sent_index,
                 uint64_t until_ms);
/* A request with these messages, in this order, is sent now. */
void oracle_batch(struct world *world, const struct delivery_send *sends, uint32_t count);
/* One of its messages. */
void oracle_sends(struct node *node, const struct delivery_send *send);
/* Its receiver accepts it, now or later. */
void oracle_reaches(struct world *world, uint32_t publisher_id, uint64_t position, bool marked);
/* Its receiver has accepted it. */
void oracle_taken(struct world *world, uint32_t publisher_id, uint64_t position, bool marked);
/* A scheduled message has taken this position. */
void oracle_released(struct world *world, uint64_t position);
/* Checks for overdue messages. Call it periodically once the faults have ended. */
void oracle_check_schedules(struct world *world);
/* A client's `count` messages from this token on are acknowledged; `id` is that of the first. */
void oracle_acknowledged(struct world *world, uint64_t token, uint32_t count, uint64_t id);

/* ---- The end ---- */

/* Returns whether everything is delivered and every node has everything. */
bool oracle_is_settled(struct world *world, char *text, size_t size);
void oracle_end(struct world *world);
/* Reports that the run takes too long. A trace lists all that is left. */
void oracle_gave_up(struct world *world, const char *text);

/* Compares a node's store with the naive model, if it has applied as much. `deep` compares every
 * message. */
void oracle_compare(struct node *node, bool deep);

/* Call these around the store's apply of an entry. */
void oracle_work_begins(void);
void oracle_work_ends(struct world *world, const struct entry *entry,
                      const struct command_result *results, uint32_t count);

#endif
