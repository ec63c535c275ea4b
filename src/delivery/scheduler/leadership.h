/* leadership.h - delivery on a node while it leads; without I/O, driven by events and given times.
 *
 *   elected --> TAKEOVER proposed --> applied: open deliveries are in doubt
 *          --> pipelines read from the store, page by page --> scheduler runs
 *
 * Each leadership has a number, its epoch. Results of reads and requests from an earlier epoch are
 * dropped. Nothing is sent before all pipelines are loaded, nor while the lease does not hold
 * (leadership_may_send()).
 *
 * Times are wall-clock milliseconds, as in the log.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_LEADERSHIP_H
#define POSTOFFICE_DELIVERY_LEADERSHIP_H

#include "scheduler.h"
#include "storage/query/catalog.h"

struct leadership;

struct leadership_options {
    uint32_t node_id;
    uint32_t sends_max; /* The most requests in flight over all publishers. */
    bool queues;        /* As in struct scheduler_options. */
};

/* Creates the leadership. It borrows the catalog, which must apply each command before
 * leadership_apply() sees it. */
struct leadership *leadership_new(const struct delivery_port *port,
                                  const struct leadership_options *options,
                                  const struct catalog *catalog);
void leadership_free(struct leadership *leadership); /* NULL is fine. */

/* Begins delivery with a takeover. Call it when this node was elected. */
void leadership_lead(struct leadership *leadership, uint64_t now_ms);
void leadership_deposed(struct leadership *leadership);

/* ---- Results of the port ---- */

void leadership_proposal_applied(struct leadership *leadership, uint64_t token,
                                 const struct command_result *result, uint64_t now_ms);
void leadership_read_done(struct leadership *leadership, const struct delivery_read *read, int code,
                          uint64_t now_ms);
/* Takes the result of a request, and returns what to log about the target. */
enum failure_event leadership_report(struct leadership *leadership,
                                     const struct target_result *result, uint64_t now_ms);
/* Calls scheduler_wake(). */
bool leadership_wake(struct leadership *leadership, uint32_t publisher_id, uint64_t now_ms);

/* ---- The log ---- */

/* Proposes the grants for a command's messages right behind that command, as far as
 * possible. Call it just after proposing the command, and only if no other command in
 * flight assigns ids. */
void leadership_grant_early(struct leadership *leadership, const struct command *command,
                            uint64_t now_ms);
/* Takes an applied command, after the catalog has applied it. */
void leadership_apply(struct leadership *leadership, const struct applied *applied,
                      uint64_t now_ms);

/* Lets pipelines act. Call it once a turn of the loop. */
void leadership_run(struct leadership *leadership, uint64_t now_ms);

/* Returns whether this node may send requests of this epoch now; epoch 0 stands for any
 * epoch and publisher. The check is needed because a process can be paused. Meanwhile it
 * may have been deposed, or re-elected after others have delivered, and the publisher may
 * have been deleted. */
bool leadership_may_send(const struct leadership *leadership, uint32_t epoch,
                         uint32_t publisher_id);
/* Returns whether this request may go out. Call it immediately before the first byte is
 * sent, which may be long after send(). It also checks whether the publisher is held back
 * by then (pipeline_admit()). */
bool leadership_admit(struct leadership *leadership, uint32_t epoch, uint32_t publisher_id,
                      uint64_t token, uint64_t now_ms);
/* Returns whether all pipelines are loaded. */
bool leadership_is_running(const struct leadership *leadership);

/* Stops granting; deliveries in flight may end. */
void leadership_drain(struct leadership *leadership);
/* Lets the drained publishers with quick targets go on, until the next leadership_drain(). Meanwhile
 * leadership_is_drained() speaks only of the others. */
void leadership_spare(struct leadership *leadership);
/* Returns how many messages the next leader would find in doubt. */
uint32_t leadership_count_open(const struct leadership *leadership);
/* Delivers again, beginning with a takeover, if this node still leads. */
void leadership_resume(struct leadership *leadership, uint64_t now_ms);
bool leadership_is_draining(const struct leadership *leadership);
/* Returns whether the leadership is draining and no message is open any more. */
bool leadership_is_drained(const struct leadership *leadership);

/* Notes whether the store is full, so that new messages are refused. */
void leadership_set_full(struct leadership *leadership, bool full);

/* Trusts this node's wall clock while it shows at most `upto_ms`; 0: not at all. Without trust
 * nothing is released and nothing expires. At first there is no limit. */
void leadership_trust_clock(struct leadership *leadership, uint64_t upto_ms);
bool leadership_trusts_clock(const struct leadership *leadership, uint64_t now_ms);

/* Gets a publisher's statistics. Returns false if this node does not deliver to it now. */
bool leadership_activity(const struct leadership *leadership, uint32_t publisher_id,
                         uint64_t now_ms, struct pipeline_statistics *ret_statistics);
/* Returns the statistics, summed over all of this node's times as the leader. */
struct scheduler_statistics leadership_statistics(const struct leadership *leadership);

/* Returns whether the topic may have scheduled messages that are due by `by_ms` and not
 * released yet. It knows only of applied commands. */
bool leadership_may_have_due(const struct leadership *leadership, uint32_t topic_id,
                             uint64_t by_ms);
/* Releases the topic's scheduled messages that are due, so that new messages line up behind
 * them. Call it before proposing messages with the time `now_ms`. Returns whether their command
 * needs COMMAND_AFTER_DUE to keep an order, because more may be due than one entry releases. */
bool leadership_release_due(struct leadership *leadership, uint32_t topic_id, uint64_t now_ms);
/* Proposes to take back the messages that are open for batches but not in flight, because apply
 * discards no open message. Call it just before proposing a discard. An id of 0 stands for any. */
void leadership_expect_discard(struct leadership *leadership, uint32_t publisher_id,
                               uint64_t message_id, uint64_t now_ms);
/* Keeps the responses to the topic's open batches out of the log, because they may quote a message
 * and would be applied after its erasure. Call it just before proposing an erasure. */
void leadership_expect_erasure(struct leadership *leadership, uint32_t topic_id);

#endif
