/* cluster.h - this node's share in the replicated log.
 *
 * The shell around `replica` (libraft's step core behind `guard`): it owns the
 * log on disk with its writer and preparer threads, the vote file, the timer
 * and, once there is more than one member, the transport.
 *
 *     cluster_submit() --entry--> log, fsynced on a majority
 *                                  |
 *              committed() <-------+   in index order, exactly once per run,
 *                                      from the index after `applied_index`
 *
 * One entry is in flight at a time: commands gather above while it is, and go
 * together as the next entry (group commit). Callbacks come on the loop and
 * never before the call that caused them has returned.
 * Thread: the loop. */
#ifndef POSTOFFICE_RAFT_CLUSTER_H
#define POSTOFFICE_RAFT_CLUSTER_H

#include "base/buffer.h"
#include "base/error.h"
#include "raft/door.h"
#include "raft/secure.h"

#include <uv.h>

struct cluster;

struct cluster_address {
    uint32_t node_id;
    const char *address; /* host:port that the others dial. */
};

/* All is copied. */
struct cluster_options {
    const char *directory; /* Of the log and the vote file; created. */
    uint32_t node_id;      /* 1 .. 65535 */
    const char *address;   /* host:port that peers dial. */
    /* Where to hear peers; port 0: any. NULL: this node stays alone. */
    const char *listen;
    struct slice secret; /* Empty: none, for loopback addresses, or with TLS. */
    struct slice secret_also; /* Accepted, too; empty: none. */
    enum secure_mode tls;
    struct ssl_ctx_st *credentials; /* Borrowed: a share is taken. */
    const char *home; /* What people call the directory; NULL: as it is. */
    /* The first members, this node among them, the same on all of them. None
     * or one: this node founds a cluster alone. Not used when the directory
     * holds a log, which is refused when it never had other members. */
    const struct cluster_address *members;
    size_t members_count;
    bool needs_members; /* It founds nothing when there are none. */
    /* An empty node that is none of the first members waits to be taken in; also
     * one whose list names only others. */
    bool joins;
    /* It was a member, and what it had is lost: it waits to be taken in, whatever
     * the list says. */
    bool lost;
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    uint8_t level; /* Feature level that this program knows. */
    /* What the store holds durably: entries up to here are not handed over
     * again. A log that ends before it has lost acknowledged entries and is
     * refused (ERR_CORRUPT, with words). */
    uint64_t applied_index;
    /* 0: the defaults of bounds.h. Tests take small ones. */
    uint64_t segment_bytes; /* A multiple of 4096, at least 16384. */
    size_t tail_bytes;
    uint64_t kept_log_bytes; /* For members that are behind. */
    uint64_t kept_log_entries;
};

/* A committed entry of commands. */
struct cluster_entry {
    uint64_t index;
    uint64_t term;
    struct slice bytes;    /* Inside buffer. */
    struct buffer *buffer; /* Borrowed: take a reference to keep it. */
};

/* Who has asked: a value to keep until the answer. */
struct cluster_asker {
    uint64_t raft_id;
    uint64_t id;
};

/* A request of another member. */
struct cluster_asked {
    struct cluster_asker asker;
    struct slice body;     /* Inside buffer. */
    struct buffer *buffer; /* Borrowed: take a reference to keep it. */
};

struct cluster_answer {
    struct slice body;
    struct buffer *buffer; /* As above. */
};
/* rc is 0 with an answer, else ERR_UNKNOWN_OUTCOME without: the connection has
 * broken, the time is over, or this node ends. Exactly once. */
typedef void (*cluster_answered)(void *context, int rc,
                                 const struct cluster_answer *answer);

/* A node that is to get the state of this one: it waits on the wire. */
struct cluster_guest {
    uint64_t raft_id;
    uint32_t node_id;
    struct wire wire; /* The receiver's. */
};

enum cluster_role { CLUSTER_FOLLOWER, CLUSTER_CANDIDATE, CLUSTER_LEADER };

struct cluster_callbacks {
    void *context;
    /* The next committed entry. False: not now; it comes again after
     * cluster_resume(). */
    bool (*committed)(void *context, const struct cluster_entry *entry);
    /* This node leads: its own first entry (a barrier of this term) is
     * committed and everything before it was handed over. */
    void (*leading)(void *context, uint64_t term);
    /* It leads no more (also on the way down). What was submitted and not
     * seen in committed() has an unknown outcome. */
    void (*deposed)(void *context);
    /* Another member asks; cluster_answer() now or later. May be NULL. */
    void (*requested)(void *context, const struct cluster_asked *asked);
    /* Another node needs the state: door_reply(DOOR_STATE) and the stream go to
     * its wire. It holds at least what was committed until now. May be NULL. */
    void (*state_wanted)(void *context, const struct cluster_guest *guest);
    /* A leader invites this node, which is in no cluster: it can ask for a state
     * at this address. Returns NULL, or why not. May be NULL. */
    const char *(*invited)(void *context, const char *address);
    /* The node can no longer be trusted or go on (a failed sync, a corrupt
     * log): log the words and exit. */
    void (*failed)(void *context, const struct error *error);
};

/* Recovers the log and the vote file, or founds a cluster when both are empty:
 * of this node alone, or, once all first members have answered that they are
 * empty too, of them (until then the node waits). Starts threads; does not
 * call back yet.
 * Errors, with words that tell a torn tail (repaired silently but logged), a
 * flipped bit, a missing or short log, and a log without its vote file apart:
 * ERR_CORRUPT, ERR_IO (also: cannot listen), ERR_NO_SPACE, ERR_VERSION,
 * ERR_CONFLICT (the directory is another node's), ERR_INVALID (options).
 * A log that never had other members than this node does not fit to a list of
 * several: failed() comes with words then, after the others were told. */
int cluster_open(uv_loop_t *loop, const struct cluster_options *options,
                 const struct cluster_callbacks *callbacks,
                 struct cluster **ret_cluster, struct error *error);

/* Stops the threads (what is queued is written first), then calls done. The
 * object is freed after that. */
void cluster_close(struct cluster *cluster, void (*done)(void *context),
                   void *context);

/* Whether an entry would be taken now: this node leads and none is in
 * flight. */
bool cluster_can_submit(const struct cluster *cluster);

/* Takes the reference of `entry` when it returns 0, and tells its index.
 * Errors: ERR_NOT_LEADER, ERR_BUSY (one is in flight, or the next segment is
 * just being made ready), ERR_NO_SPACE (no segment to write to could be made),
 * ERR_TOO_LARGE. The loop turns when that changes: ask again then. */
int cluster_submit(struct cluster *cluster, struct buffer *entry,
                   uint64_t *ret_index);

/* The consumer has room again after committed() returned false. */
void cluster_resume(struct cluster *cluster);

/* The store holds everything up to here durably: older segments may be used
 * again, less a trailing margin. */
void cluster_durable(struct cluster *cluster, uint64_t index);

/* Until when (clock_ms()) this node may act as leader without asking:
 * dispatch deliveries, answer linearizable reads. 0: it may not. A sole voter
 * may for ever (UINT64_MAX). */
uint64_t cluster_lease_until_ms(const struct cluster *cluster);

/* error->code is 0: another member leads. Else this node may still lead. */
typedef void (*cluster_transferred)(void *context, const struct error *error);
/* Gives leadership to this member, or with 0 to whoever is there and has most
 * of the log. Until done() nothing is submitted any more (ERR_BUSY), and there
 * is no lease. It ends within three election timeouts. Errors, after which
 * done() does not come: ERR_NOT_LEADER, ERR_BUSY (one is under way),
 * ERR_NOT_FOUND (no such other voter), ERR_UNAVAILABLE (no other voter is
 * there). */
int cluster_transfer(struct cluster *cluster, uint32_t node_id,
                     cluster_transferred done, void *context);

enum cluster_member_state {
    CLUSTER_MEMBER_LEADER,
    CLUSTER_MEMBER_FOLLOWER,
    CLUSTER_MEMBER_UNREACHABLE, /* From this node. */
    CLUSTER_MEMBER_TOO_FAR,     /* Behind the oldest entry: to be rebuilt. */
};
struct cluster_member {
    uint32_t node_id;
    const char *address; /* Borrowed until the loop goes on. */
    bool voter;
    enum cluster_member_state state;
    /* Durable there, as this leader knows; 0 on a follower save for itself. */
    uint64_t match_index;
    uint64_t lag;            /* Entries that it lacks, when known; else 0. */
    uint64_t contact_ago_ms; /* UINT64_MAX: never; 0 for this node. */
    /* Feature level that it knows, as it said when it was connected last, since
     * this process began; 0: it has not. */
    uint8_t level;
    /* Another process says that it is this member, too, and is refused: whence;
     * for this node: this process is refused. Borrowed; NULL: there is none. */
    const char *double_source;
};
/* By the newest configuration; at most `capacity`. Only the leader knows the
 * progress of all. */
unsigned cluster_members(const struct cluster *cluster,
                         struct cluster_member *ret, unsigned capacity);

/* Asks another member, over a connection that delays nothing of Raft; the body
 * (up to BOUND_CALL_BYTES) is written from where it lies, by a reference of
 * its own. Bodies are for the floor above: nothing here looks at them. Errors,
 * after which nothing was sent and answered() does not come: ERR_UNAVAILABLE
 * (no such member, or not connected), ERR_BUSY (too much waits), ERR_TOO_LARGE.
 */
int cluster_request(struct cluster *cluster, uint32_t node_id,
                    struct buffer *body, uint32_t timeout_ms,
                    cluster_answered answered, void *context);
/* Answers at most once. Errors, after which the asker will hear of an unknown
 * outcome: as above. */
int cluster_answer(struct cluster *cluster, const struct cluster_asker *asker,
                   struct buffer *body);

/* From now on members are dialed with the first secret, and may dial with both.
 * Open connections stay. */
void cluster_set_secrets(struct cluster *cluster, struct slice secret,
                         struct slice also);

/* The same for this node's certificate; borrowed. */
void cluster_set_credentials(struct cluster *cluster,
                             struct ssl_ctx_st *credentials);

/* When it expires, in seconds since the epoch; 0: there is none. */
uint64_t cluster_certificate_expires_s(const struct cluster *cluster);

/* Of the transport. 0: it does not listen. */
uint16_t cluster_port(const struct cluster *cluster);

/* ---- Nodes without a part in the log (door.h) ---- */

/* Returns whether this node has to ask at the door of another one: since it is
 * empty while there is a cluster, too far behind, at another address than its
 * cluster knows, or without a leader for long. */
bool cluster_seeks(const struct cluster *cluster, struct door_request *ret);
/* As an answer to DOOR_PROBES: this node need not wait for the other first members. */
void cluster_join(struct cluster *cluster);
/* An empty node was told that its life is over: it has had something that it lost. It
 * asks again as a new one. */
void cluster_begin_life(struct cluster *cluster);
/* Returns where a member says that the cluster was recovered without this node, or NULL. Ask
 * there first: the members that are left would say that all is well. */
const char *cluster_successor(const struct cluster *cluster);
/* What a visitor has to show. The secret lives as long as the cluster; the
 * credentials are a share, to be given back by secure_unload(). */
void cluster_visitor(const struct cluster *cluster, struct door_visitor *ret);
/* The door has said that this node is a member no more. Durable before the
 * cluster has closed; the next start waits for an invitation. */
void cluster_removed(struct cluster *cluster);

/* This node's state is damaged: from now on it asks, by the door, to be removed, and
 * begins anew then. As a leader it has to give that away first. */
void cluster_leave(struct cluster *cluster);

/* Whether this node's own log leads through entry `index` of this term: with a
 * state as of that entry it would forget what it has acknowledged since. */
bool cluster_has_passed(const struct cluster *cluster, uint64_t index,
                        uint64_t term);

/* Makes what a copy of the state at `index` begins with, so that log and members
 * can go on behind it. False: not known. */
bool cluster_origin_at(const struct cluster *cluster, uint64_t index,
                       struct encoder *out);
/* Keeps the log behind this index for a node that gets the state, also beyond the
 * usual bound, as long as there is space for new segments. UINT64_MAX: no more. */
void cluster_keep_from(struct cluster *cluster, uint64_t index);

/* The disk is full: the log is kept for no node that lacks it, until told otherwise.
 * They can be rebuilt; without log nothing can be delivered. */
void cluster_need_space(struct cluster *cluster, bool needed);

/* Removes a member. done() comes with error->code 0 once that is committed, or with
 * the reason, after CLUSTER_CHANGE_MS at most. The leader removes itself only after
 * a transfer: ERR_CONFLICT. */
typedef void (*cluster_changed)(void *context, const struct error *error);
void cluster_remove_member(struct cluster *cluster, uint32_t node_id,
                           cluster_changed done, void *context);
/* Membership may change: every member knows how. */
void cluster_allow_changes(struct cluster *cluster, bool allowed);

struct cluster_status {
    bool waiting;          /* For a cluster; all else is 0, save: */
    const char *waits_for; /* Words, until the loop goes on; NULL: none yet. */
    bool joins;            /* It waits to be taken in. */
    bool removed;          /* It was a member. */
    /* Which voters have lost their data, if the others are no majority, and what to do; else NULL. */
    const char *majority_lost;
    const char *own_address; /* Where the others dial it. */
    enum cluster_role role;
    bool leading;         /* Leader with its barrier committed. */
    uint64_t leaderships; /* How often it has come to lead. */
    uint64_t term;
    uint32_t leader_id; /* 0: unknown. */
    uint64_t commit_index;
    uint64_t last_index;
    uint64_t persisted_index;
    uint64_t
        handed_index; /* Committed, and given to committed() if a command. */
    uint64_t first_index; /* Oldest entry still in the log. */
    uint64_t log_bytes;   /* Segments on disk. */
    uint64_t syncs;
    uint64_t bytes_written;
    uint64_t sync_us_total;
    bool no_space; /* The next segment could not be made for lack of space. */
};
struct cluster_status cluster_status(const struct cluster *cluster);

/* Two of them alone, which each request needs. */
uint32_t cluster_leader_id(const struct cluster *cluster);
bool cluster_no_space(const struct cluster *cluster);

#endif
