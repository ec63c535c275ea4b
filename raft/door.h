/* door.h - how a node that has no part in the cluster's log speaks to a member.
 *
 *     visitor                                            member
 *        | handshake (purpose HANDSHAKE_DOOR) ------------> |
 *        | request: who it is, what it has ---------------> |  the leader decides
 *        | <------- answer: a state follows, or words       |
 *        | <------- the state, as a stream                  |
 *
 * It comes in five cases: its directory is empty (it is new, or has lost its
 * volume), it is too far behind, its state is damaged, its address has changed, or
 * nobody talks to it any more and it wants to know why. A member that does not lead names the
 * leader. The other way round a leader invites a node that waits somewhere.
 *
 * Request and answer are frames (FRAME_REQUEST, FRAME_ANSWER) on a connection of
 * their own. */
#ifndef POSTOFFICE_RAFT_DOOR_H
#define POSTOFFICE_RAFT_DOOR_H

#include "base/codec.h"
#include "base/endpoint.h"
#include "raft/handshake.h"
#include "raft/wire.h"

enum {
    DOOR_ADDRESS = ENDPOINT_HOST + ENDPOINT_PORT + 4,
    DOOR_TEXT = 256,
};

/* The texts of DOOR_LATER that a visitor tells apart: the whole answer of a node without a
 * log, and the beginning of that of a member which can get no majority. */
#define DOOR_NOT_BEGUN "this cluster has yet to begin"
#define DOOR_MAJORITY_LOST "a majority has lost its data"

enum door_wish {
    DOOR_WANTS_STATE = 1, /* To be a member, or to go on as one. */
    DOOR_INVITES,         /* A leader: be a member of my cluster. */
    DOOR_PROBES, /* A first member that waits: would your cluster take me in? */
};

struct door_request {
    enum door_wish wish;
    uint64_t raft_id;
    bool empty; /* It has neither log nor state. */
    bool
        leaves; /* What it has is damaged: it is to be removed, and begins anew. Earlier
                  * versions do not know this, and answer DOOR_MEMBER. */
    uint64_t last_index;        /* Of its log. */
    char address[DOOR_ADDRESS]; /* Where members dial it. */
};

/* Numbers travel. */
enum door_verdict {
    DOOR_STATE = 1, /* The state follows, as storage/copy.h has it. */
    DOOR_MEMBER, /* It is a member, and the log has what it lacks; to one that
                     * probes: it would be taken in. */
    DOOR_LATER,  /* Ask again; the text says what is waited for. */
    DOOR_ELSEWHERE, /* The text is the leader's address. */
    DOOR_REMOVED,   /* It was a member, and is none any more. */
    DOOR_REFUSED,   /* A person has to see to it; the text says why. */
};

struct door_answer {
    enum door_verdict verdict;
    char text[DOOR_TEXT];
};

/* ---- Both sides. Any thread ---- */

void door_request_encode(struct encoder *out,
                         const struct door_request *request);
/* False: malformed. */
bool door_request_decode(struct slice bytes, struct door_request *ret);

/* ---- The member's side ---- */

int door_reply(struct wire *wire, enum door_verdict verdict, const char *text,
               struct error *error);

/* ---- The visitor's side ---- */

struct door_visitor {
    const char *address;      /* Whom it visits. */
    struct handshake_key key; /* Of the secret; length 0: there is none. */
    uint8_t cluster_id[HANDSHAKE_CLUSTER_ID]; /* Zero: any. */
    uint8_t level; /* Feature level that this program knows. */
    enum secure_mode tls;
    struct ssl_ctx_st *credentials; /* Borrowed. */
};

/* Asks, with TLS as the transport dials members. With DOOR_STATE the wire stays open and the state can be read from it; else
 * it is closed. Errors: ERR_UNAVAILABLE (nobody there), ERR_CONFLICT (another
 * cluster or secret), ERR_CORRUPT. */
int door_visit(const struct door_visitor *visitor,
               const struct door_request *request, struct wire *ret_wire,
               struct door_answer *ret_answer, struct error *error);

#endif
