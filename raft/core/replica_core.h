/* replica_core.h - what the files replica*.c share. */
#ifndef POSTOFFICE_RAFT_REPLICA_CORE_H
#define POSTOFFICE_RAFT_REPLICA_CORE_H

#include "raft/core/guard.h"
#include "raft/core/lease.h"
#include "raft/core/replica.h"
#include "raft/core/tail.h"

/* A configuration of the log: its index, and a reference to its bytes. */
struct replica_change {
    uint64_t index;
    struct buffer *bytes;
};

/* When another member was last heard. */
struct replica_contact {
    uint64_t id;
    uint64_t heard_ms;
    /* Its last answer to this leader's entries; 0: none. */
    uint64_t answered_ms;
};

struct replica {
    struct raft raft;
    struct replica_options options;
    struct tail tail;
    struct guard_writes writes;
    uint64_t now_ms; /* Of the last event. */
    uint64_t last_fired_ms;
    uint64_t commit_index;
    uint64_t handed_index;
    /* The log's configurations, oldest first. The first is in force at the oldest index that is
     * still needed. The core knows that those up to settled_index are committed. */
    struct replica_change *changes;
    size_t changes_count;
    size_t changes_capacity;
    uint64_t settled_index;
    /* The leader's state. */
    uint64_t leader_term; /* 0: this node does not lead. */
    uint64_t barrier_index;
    uint64_t led_since_ms;
    struct lease lease; /* Of leader_term. */
    /* The last index at the time of a transfer. The target can be elected despite the lease, until
     * a later entry is committed. */
    uint64_t transfer_index;
    bool transferring;
    /* Membership changes. */
    bool changes_allowed;
    struct replica_contact contacts[BOUND_PEERS];
    unsigned contacts_count;
    /* No commands are accepted until then, so that a learner can catch up. */
    uint64_t pause_until_ms;
    uint64_t pause_ms; /* Length of the last pause if it did not help; else 0. */
    uint64_t no_pause_until_ms;
    /* A follower's state: the newest request of its leader. */
    uint64_t followed_id;
    uint64_t followed_term;
    struct frame_stamp followed_stamp;
    uint64_t resigned_term; /* The leader of this term has asked for votes since. */
    /* It votes for nobody else until then. The lease rests on this. */
    uint64_t promise_until_ms;
    /* The one term in which the previous leader has allowed a disruptive election. */
    uint64_t disrupt_term;
    /* Effects not yet taken, a ring. */
    struct replica_effect *effects;
    size_t effects_start;
    size_t effects_count;
    size_t effects_capacity; /* A power of two, or 0. */
    bool holding;            /* A PERSIST_VOTE is outstanding. */
    uint64_t holding_since_ms;
    /* The entries of the current event. `incoming` has the payloads and checksums of the core's
     * entries, at the same positions. */
    const struct raft_entry *incoming_raw;
    struct entry *incoming;
    size_t incoming_count;
    struct error failure;
};

/* Converts entries for the core. Returns a heap array that borrows the payloads. */
struct raft_entry *replica_core_entries(const struct entry *entries, size_t count);
/* Steps the core and turns its update into effects. Returns 0 or libraft's code. */
int replica_step(struct replica *replica, uint64_t now_ms, struct raft_event *event);
/* Records that the core has refused an event that it must accept. */
void replica_fail(struct replica *replica, int code, const char *event);
/* Submits an entry of any type. Returns 0 and takes the reference, or returns libraft's code. */
int replica_submit_entry(struct replica *replica, enum entry_type type, struct buffer *payload,
                         uint64_t *ret_index);
/* Submits an empty entry, which commits all earlier ones in this term. */
void replica_submit_barrier(struct replica *replica, uint64_t *ret_index);
/* Resumes normal work if the core has given up a transfer. */
void replica_end_transfer(struct replica *replica);
struct replica_effect *replica_push_effect(struct replica *replica);
/* Queues a SEND. Returns NULL if too many effects wait for a vote to be durable. */
struct replica_effect *replica_push_send(struct replica *replica, uint64_t to);
/* Queues a PERSIST_VOTE with the core's term and vote. */
void replica_push_vote(struct replica *replica);
/* Frees the effects that were not taken. */
void replica_drop_effects(struct replica *replica);
/* Turns the core's update into effects. */
void replica_take_update(struct replica *replica, const struct raft_update *update);

/* Call it after a request of the leader. Sets when this follower asks for votes if no more come. */
void replica_await_turn(struct replica *replica);
/* Makes the new round longer than the one that has just failed (0: none). A round takes four
 * syncs in a row, so on slow disks the votes would always come too late. */
void replica_prolong_round(struct replica *replica, unsigned failed_ms);

/* Records a message from this member. `answers`: it answers this leader's entries. */
void replica_note_contact(struct replica *replica, uint64_t id, bool answers);
/* Resets the answers for a new leadership. */
void replica_forget_answers(struct replica *replica);
/* Returns when its last message came; 0: never. */
uint64_t replica_heard_ms(const struct replica *replica, uint64_t id);
/* Call it after a member's answer. Promotes a learner that has caught up, or pauses so that it
 * can. */
void replica_promote(struct replica *replica, uint64_t id);

/* Takes its own reference. */
void replica_add_change(struct replica *replica, uint64_t index, struct buffer *bytes);
/* Drops the configurations from this index on, after a truncation. */
void replica_cut_changes(struct replica *replica, uint64_t index);
/* Drops the configurations that are only needed before this index. */
void replica_forget_changes(struct replica *replica, uint64_t index);
/* Returns the configuration in force at an index, or NULL. */
const struct replica_change *replica_change_at(const struct replica *replica, uint64_t index);
/* Returns 0 or libraft's code. */
int replica_decode_change(const struct replica_change *change, struct raft_configuration *ret);
/* Reports the CHANGE at this index to the core as committed. */
void replica_settle(struct replica *replica, uint64_t index);
/* Reports all newly committed CHANGEs. The core must learn of them at once. */
void replica_settle_committed(struct replica *replica);

#endif
