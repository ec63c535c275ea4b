/* cluster_inside.h - what the files cluster*.c share; for no one else.
 *
 *     cluster.c          effects out, the pump, submitting, status
 *     cluster_open.c     founding or recovering, starting, the end
 *     cluster_founding.c the first members, before there is a cluster
 *     cluster_members.c  who the other members are, and what comes from them
 *     cluster_send.c     what goes to them
 *     cluster_calls.c    requests of the floor above to them
 *     cluster_transfer.c giving leadership away
 *     cluster_door.c     who comes by the door; removals
 *     cluster_addresses.c where members are, as they say themselves
 *     cluster_outside.c  this node without a part in the log */
#ifndef POSTOFFICE_RAFT_CLUSTER_INSIDE_H
#define POSTOFFICE_RAFT_CLUSTER_INSIDE_H

#include "base/bounds.h"
#include "base/log_throttle.h"
#include "base/memory.h"
#include "base/stall.h"
#include "raft/calls.h"
#include "raft/cluster.h"
#include "raft/cluster_home.h"
#include "raft/founding.h"
#include "raft/log.h"
#include "raft/replica.h"
#include "raft/sender.h"
#include "raft/transport.h"

enum {
    /* Old entries read back in one request. */
    CLUSTER_READ_BYTES = 4 * 1024 * 1024,
};

/* Kinds of requests between members. */
enum cluster_call {
    CALL_STATEMENT = 1, /* founding.h */
    CALL_KEEP,          /* What the log is kept for, told by the leader. */
    CALL_ASK,           /* For the floor above; answered. */
    CALL_DROPPED,       /* Numbers of calls whose answers do not come. */
    CALL_BEHIND,        /* The leader: no log has what the receiver lacks. */
    CALL_LEFT,          /* The receiver may be no member any more: it asks. */
    CALL_ADDRESS,       /* Where the sender is: HOST:PORT. */
    CALL_MATCH, /* The leader: Raft id u64, term u64, and the index u64 that the receiver has acknowledged. */
};

enum { MATCH_BYTES = 24 };

/* Leadership on its way to another member. */
struct cluster_transfer {
    bool active;
    bool asked;
    uint32_t node_id; /* 0: whoever is there. */
    uint64_t term;    /* In which this node led. */
    uint64_t due_ms;
    cluster_transferred done;
    void *context;
};

/* Another member, known by its node id; its Raft id is one life of it. */
struct member {
    uint32_t node_id;
    uint64_t raft_id;           /* By the configuration; 0: none yet. */
    uint64_t proved_id;         /* As it has last proved; 0: never. */
    char address[DOOR_ADDRESS]; /* Where it is dialed. */
    uint64_t contact_ms;   /* When something last came from it; 0: never. */
    unsigned silent_looks; /* In a row at which it had long been silent. */
    struct sender sender;
    uint64_t told_behind_ms; /* That its entries are gone. */
    uint64_t
        empty_ms; /* When it last asked for a state as an empty node; 0: never. */
    /* What it had acknowledged when this node last led: CALL_MATCH. */
    uint8_t match[MATCH_BYTES];
    uint64_t left_ms; /* When it was removed; 0: it is a member. */
    /* Its calls that were answered since the last line for calls was opened, as
     * many as can still wait: a ring. */
    uint64_t answered[BOUND_CALLS_WAITING];
    uint64_t answered_count;
};

/* Somebody at the door, until it is decided what becomes of it. */
struct visit {
    struct door_request request;
    struct wire wire;
    uint64_t came_ms;
    uint64_t until_ms;
};

struct removal {
    uint32_t node_id;
    bool under_way; /* It was a member when it was last looked at. */
    uint64_t until_ms;
    cluster_changed done;
    void *context;
};

struct cluster {
    uv_loop_t *loop;
    struct cluster_callbacks callbacks;
    /* Strings and members are copies in the arena. */
    struct arena arena;
    struct cluster_options options;
    struct cluster_home_options home_options;
    struct cluster_home home;
    /* What was promised by a longer election timeout is over then. */
    uint64_t promised_until_ms;
    struct founding founding;
    struct log *log;             /* NULL: it waits for the first members. */
    struct replica *replica;     /* As the log. */
    struct transport *transport; /* NULL: it does not listen. */
    struct member *members[BOUND_PEERS];
    unsigned members_count;
    uint64_t members_configuration; /* As was last looked at. */
    struct calls calls;
    struct cluster_transfer transfer;

    uv_async_t wake;
    uv_timer_t timer;
    uint64_t armed_ms; /* When the timer fires; 0: it is not running. */
    uv_work_t work;    /* Founding, or the end. */

    bool closing;
    bool failed;
    bool blocked;          /* committed() said: not now. */
    uint64_t leading_term; /* As was last said; 0: not leading. */
    uint64_t leaderships;  /* How often it was said. */
    uint64_t in_flight;    /* Index of the last submitted entry. */
    uint64_t durable_index;
    uint64_t keep_index;      /* What other members lack begins behind it. */
    uint64_t told_keep_ms;    /* When the members were told; */
    uint64_t told_address_ms; /* and where this node is. */
    struct stall appends;     /* In flight to the log's writer. */
    uint64_t looked_ms;       /* When members that are asked were; 0: never. */

    struct log_read *fetched; /* Entries read back; NULL: none. */
    bool reading;
    uint32_t reader;      /* Whom it is for: a node id; 0: this node. */
    unsigned next_reader; /* Number of the member whose turn it is. */

    struct visit visits[BOUND_VISITS];
    unsigned visits_count;
    struct error majority_lost; /* Code 0: it is not. */
    struct removal removals[BOUND_VISITS];
    unsigned removals_count;
    uint64_t copied_index; /* The log behind it is needed; UINT64_MAX. */
    bool needs_space;      /* cluster_need_space() */
    bool behind;           /* No log has what this node lacks. */
    bool leaves;           /* Its state is damaged. */
    uint64_t led_ms;       /* When a leader was last known. */
    uint64_t left_ms;      /* When it was told that it may be no member; 0. */

    bool founding_now;       /* On a thread of libuv's pool, */
    struct log *founded_log; /* which made these. */
    struct replica *founded_replica;
    struct error founding_error;
    struct error refusal; /* Of a founding, the last one. */
    struct log_throttle refusals;
    struct error waits_for;   /* Why there is none yet; */
    uint64_t waits_since_ms;  /* since when; */
    bool waits_told;          /* it was logged. */
    uint64_t missed_ms;       /* When others were seen to have founded; 0. */
    struct error misfit;      /* The log was not made for the first members. */
    uint64_t misfit_until_ms; /* They are told so long. */

    void (*done)(void *context);
    void *done_context;
    unsigned parts_open; /* Threads and transport, on the way down. */
    unsigned handles_open;
};

/* --- cluster.c ---------------------------------------------------------- */

/* It does nothing any more, or nothing yet. */
static inline bool cluster_is_idle(const struct cluster *cluster)
{
    return cluster->closing || cluster->failed || cluster->replica == NULL;
}

void cluster_fail(struct cluster *cluster, const struct error *error);
/* Does all that can be done now. From the loop only, never within a call. */
void cluster_pump(struct cluster *cluster);
/* Soon. Any thread. */
void cluster_wake(void *cluster);
void cluster_on_wake(uv_async_t *wake);
void cluster_on_timer(uv_timer_t *timer);
void cluster_on_written(void *cluster, struct log_write *write);
void cluster_on_read(void *cluster, struct log_read *read);
void cluster_perform(struct cluster *cluster);
/* Lets go of what neither the store nor another member needs any more. */
void cluster_trim(struct cluster *cluster);

/* --- cluster_open.c ----------------------------------------------------- */

/* All first members have come to this id: makes the log. */
void cluster_found(struct cluster *cluster, uint64_t log_id);

/* --- cluster_founding.c ------------------------------------------------- */

/* Compares the log that was opened with the first members. When it was not made
 * for them it is closed again, and they are told. Errors: ERR_CONFLICT: nobody
 * can be told. */
int founders_check(struct cluster *cluster, struct error *error);
/* Whether this node waits for others of whom one has a cluster already, and has not
 * spoken for a while. */
bool founders_are_served(const struct cluster *cluster);
/* Whether the cluster has never had another member than this node. */
bool founders_was_always_alone(const struct cluster *cluster);
/* There is no log: waits for the first members, or tells them of a misfit. */
void founders_open(struct cluster *cluster);
/* There is one: logs that the list is older, if it is. */
void founders_compare(const struct cluster *cluster);
void founders_tell(struct cluster *cluster, uint64_t now_ms);
void founders_tell_one(struct cluster *cluster, uint32_t node_id);
void founders_hear(struct cluster *cluster, uint32_t from,
                   struct slice statement);

/* --- cluster_members.c -------------------------------------------------- */

/* Errors: as transport_open(). */
int members_open(struct cluster *cluster, struct error *error);
void members_close(struct cluster *cluster); /* Frees what they hold. */
/* This node has its log now. */
void members_founded(struct cluster *cluster);
/* Adds a member, or gives it another address. */
void members_add(struct cluster *cluster, uint32_t node_id, uint64_t raft_id,
                 const char *address);
/* Sends it a few bytes, which may get lost. */
void members_say(struct cluster *cluster, uint32_t node_id,
                 enum cluster_call kind, const uint8_t *bytes, size_t length);
/* Follows the newest configuration. */
void members_follow(struct cluster *cluster);
/* Dials nobody any more. */
void members_leave_all(struct cluster *cluster);
/* What stands for the cluster in handshakes. */
void members_cluster_id(const struct cluster *cluster,
                        uint8_t cluster_id[HANDSHAKE_CLUSTER_ID]);
/* Tells the others that this node waits, or what the log is kept for. */
void members_tell(struct cluster *cluster, uint64_t now_ms);
/* NULL: there is none. Not this node itself. */
struct member *members_find(const struct cluster *cluster, uint32_t node_id);

/* --- cluster_send.c ----------------------------------------------------- */

/* Closes the effect. */
void members_send(struct cluster *cluster, struct replica_effect *effect);
/* Entries were read for this one. */
void members_take_read(struct cluster *cluster, uint32_t node_id,
                       struct log_read *read);
/* Reads for the next one that wants entries, when nothing is being read. */
void members_read(struct cluster *cluster);

/* --- cluster_calls.c ---------------------------------------------------- */

void calls_hear_request(struct cluster *cluster, uint64_t from,
                        const struct frame *frame);
void calls_hear_answer(struct cluster *cluster, uint64_t from,
                       const struct frame *frame);
void calls_hear_dropped(struct cluster *cluster, struct slice ids);
/* There is a new line to this member: what was answered on the one before it
 * has or will never get. */
void calls_connected(struct cluster *cluster, struct member *member);
/* Nothing more gets to this member on the connection of before. */
void calls_broken(struct cluster *cluster, uint32_t node_id);
/* Ends those whose time is over, and those that wait for a member that stands
 * still. */
void calls_expire(struct cluster *cluster, uint64_t now_ms);
/* When it is to be called again; UINT64_MAX: nothing waits. */
uint64_t calls_deadline_ms(const struct cluster *cluster);
void calls_end(struct cluster *cluster);

/* --- cluster_transfer.c ------------------------------------------------- */

/* From the pump: goes on with a transfer, and begins one when the disk stalls.
 */
void transfer_run(struct cluster *cluster);
void transfer_end(struct cluster *cluster);

/* --- cluster_door.c ----------------------------------------------------- */

/* transport_callbacks.visited */
void door_visited(void *cluster, uint64_t from, struct slice request,
                  struct wire *wire);
/* Looks whether what waits can go on. */
void door_run(struct cluster *cluster);
void door_close(struct cluster *cluster);

/* --- cluster_addresses.c ------------------------------------------------ */

/* Whether this node's address is one that others can dial. */
bool addresses_has_own(const struct cluster *cluster);
/* Tells it to one member, or now and then to all. */
void addresses_tell_one(struct cluster *cluster, uint32_t node_id);
void addresses_tell(struct cluster *cluster, uint64_t now_ms);
void addresses_hear(struct cluster *cluster, uint64_t from, struct slice text);

/* --- cluster_outside.c -------------------------------------------------- */

/* There is a cluster without this empty node: it founds none, and joins. */
void outside_join(struct cluster *cluster, const struct error *reason);
/* Now and then, as a member. */
void outside_look(struct cluster *cluster, uint64_t now_ms);
/* As the leader, to a member whose entries are gone; and as that member. */
void outside_tell_behind(struct cluster *cluster, struct member *member,
                         uint64_t now_ms);
void outside_hear_behind(struct cluster *cluster, uint64_t from);
/* A leader, or a former one, tells a member that connects how much it has acknowledged. A
 * member that has less was set back to an older copy of its data, and fails with ERR_CORRUPT. */
void outside_note_match(struct cluster *cluster, struct member *member);
void outside_tell_match(struct cluster *cluster, struct member *member);
void outside_hear_match(struct cluster *cluster, struct slice bytes);

#endif
