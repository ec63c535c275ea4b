/* transport_internal.h - what transport.c, transport_peer.c, transport_outbound.c,
 * transport_write.c and transport_inbound.c share; for no one else.
 *
 * What has handles in the loop is freed when the last one has closed: peers
 * and guests count what holds them, the transport counts its listener, peers
 * and guests. */
#ifndef POSTOFFICE_RAFT_TRANSPORT_INTERNAL_H
#define POSTOFFICE_RAFT_TRANSPORT_INTERNAL_H

#include "base/bounds.h"
#include "base/endpoint.h"
#include "base/ip_address.h"
#include "base/log_throttle.h"
#include "raft/identity.h"
#include "raft/secure.h"
#include "raft/transport.h"

enum {
    /* Of one name; a dial tries them one after the other. */
    PEER_ADDRESSES = 8,
    /* A line is looked at so often before it counts as silent; a process that
     * was stopped meanwhile has missed one look only. */
    IDLE_LOOKS = 4,
    /* Read at once when no frame has begun: a small frame comes whole, of a
     * large one this much is copied. */
    GUEST_STAGING = 4096,
    /* Read at once from a line with TLS: some records. */
    SEALED_INPUT = 64 * 1024,
};

/* One line a minute about each address. */
extern const struct log_rate transport_log_rate;

struct transport {
    uv_loop_t *loop;
    struct transport_callbacks callbacks;
    uint8_t cluster_id[HANDSHAKE_CLUSTER_ID];
    uint64_t raft_id;
    uint64_t instance;                 /* Of this process. */
    uint8_t level;                     /* Feature level that it knows. */
    struct identity_refusals refusals; /* Since another one is this node. */
    struct slice secret;               /* Owned, as the next one. */
    struct slice secret_also;
    enum secure_mode tls;
    struct ssl_ctx_st *credentials; /* A share; NULL: none. */
    struct transport_times times;
    uv_tcp_t listeners[PEER_ADDRESSES]; /* A name may have several addresses. */
    unsigned listeners_count;
    uint16_t port;

    struct peer *peers[BOUND_PEERS]; /* Those that are leaving, too. */
    unsigned peers_count;
    struct guest *guests; /* Newest first. */
    struct log_throttle guest_complaints;
    struct log_throttle peer_complaints;
    struct transport_figures figures;
    uint64_t random;

    bool closing;
    unsigned holds;
    void (*done)(void *context);
    void *done_context;
    /* Room for frame_decode(). */
    struct entry entries[BOUND_APPEND_ENTRIES];
    /* What was just read from a line with TLS. */
    uint8_t sealed[SEALED_INPUT];
};

/* WAITING -> RESOLVING -> CONNECTING -> SHAKING -> OPEN
 *    ^           |            |  ^         |        |
 *    |           |            v  |         v        v
 *    +-----------+---------  CLOSING  <-------------+
 *
 * From CLOSING a dial goes on with the next address that was found. */
enum lane_state {
    LANE_WAITING,
    LANE_RESOLVING,
    LANE_CONNECTING,
    LANE_SHAKING,
    LANE_OPEN,
    LANE_CLOSING,
};

/* Frames that wait for a line with TLS. */
struct sealing {
    struct outgoing *first;
    struct outgoing *last;
    uv_write_t request;
    size_t writing_bytes; /* Plain ones, in the write under way; 0: none is. */
};

struct channel {
    struct peer *peer;
    enum frame_channel kind;
    enum lane_state state;
    uv_timer_t timer; /* By state: the next dial, its end, the next look. */
    uv_tcp_t tcp;
    uv_connect_t connect;
    struct secure *secure; /* NULL: a plain line. */
    struct sealing sealing;
    struct handshake handshake;
    uint64_t instance; /* Of the process at its end; 0: not counted. */
    uint8_t input[HANDSHAKE_HELLO + HANDSHAKE_PROOF];
    unsigned address_next;
    unsigned failures; /* Since it was last open for a while. */
    bool hurried;      /* The next wait is none. */
    bool heard;        /* Something came since it was dialed. */
    bool plain;        /* Nobody speaks TLS there: dialed without, */
    bool plain_next;   /* or is to be. */
    bool was_open;     /* And disconnected() was not yet called. */
    size_t queued_bytes;
    uint64_t pushed_bytes; /* Ever handed over to be written. */
    uint64_t seen_pushed;  /* At the last look, */
    uint64_t seen_gone;    /* and what of it the kernel had taken. */
    unsigned stuck_looks;
};

/* Where a peer has last dialed this node from. */
struct peer_caller {
    struct ip_address address;
    uint64_t since_ms; /* 0: it has not dialed. */
    uint64_t asked_ms;
    uv_getnameinfo_t lookup;
    bool asking;
    bool confirmed; /* The name of the address is the peer's. */
};

struct peer {
    struct transport *transport;
    uint64_t id;
    char text[ENDPOINT_HOST + ENDPOINT_PORT + 4];
    struct endpoint endpoint;
    struct identity identity;
    uint8_t level; /* Feature level that it knows; 0: it has not said. */
    struct identity_refusals
        doubles; /* Other processes that say they are it, */
    char double_source[IP_ADDRESS_TEXT]; /* and from where. */
    struct channel lanes[LANES];
    struct sockaddr_storage found[PEER_ADDRESSES];
    unsigned found_count;
    uv_getaddrinfo_t lookup;
    struct peer_caller caller;
    bool looking;
    bool moved; /* The look-up under way is for an address of before. */
    bool told;  /* Of its being reached, since it last was not. */
    bool leaving;
    bool
        succeeds; /* Its last hello named a cluster that was recovered from this one. */
    unsigned holds;
};

/* --- transport.c -------------------------------------------------------- */

/* A handshake for a connection; its first words are in its output. Errors: as
 * handshake_init(), ERR_IO. */
int transport_shake(struct transport *transport, uv_tcp_t *tcp,
                    enum handshake_role role, uint64_t wanted,
                    enum frame_channel purpose, struct handshake *ret,
                    struct error *error);
/* Writes all of it, which is little, at once; with TLS (else NULL) also what
 * that has to say. Errors: ERR_IO. */
int transport_say(uv_tcp_t *tcp, struct secure *secure, struct slice bytes,
                  struct error *error);
/* Room for what comes on a line with TLS, until the next read. */
uv_buf_t transport_sealed_room(struct transport *transport);
/* One holder of the transport is gone; it may be freed by this. */
void transport_release(struct transport *transport);
uint64_t transport_random(struct transport *transport);
int transport_uv_error(struct error *error, int rc, const char *words);

/* The peer that a Raft id means; NULL: none, or it is leaving. */
struct peer *transport_find(const struct transport *transport, uint64_t id);
/* For how long a process counts as alive that says nothing: pings come more
 * often. */
uint64_t transport_alive_ms(const struct transport *transport);

/* --- transport_peer.c --------------------------------------------------- */

/* NULL: the address is not HOST:PORT. */
struct peer *peer_new(struct transport *transport, uint64_t id,
                      const char *address, struct error *error);
int peer_move(struct peer *peer, const char *address, struct error *error);
void peer_leave(struct peer *peer);
/* It has just dialed this node from this address, so that it can be reached. */
void peer_hurry(struct peer *peer, const struct ip_address *from);
/* Lanes begin afresh, since what they said of this node is over. */
void peer_restart(struct peer *peer);
/* For a lane that is RESOLVING: lane_connect() or lane_unresolved() follows,
 * perhaps at once. */
void peer_resolve(struct peer *peer, struct channel *channel);
void peer_complain(struct peer *peer, const struct error *error);
/* Notes a second process. Whether it is certain that both live: until then it
 * is no more than what a restart looks like. */
bool peer_doubled(struct peer *peer, const char *source);
/* A lane has opened. */
void peer_reached(struct peer *peer);
void peer_release(struct peer *peer);

/* --- transport_outbound.c --------------------------------------------------- */

void lane_init(struct channel *channel, struct peer *peer,
               enum frame_channel kind);
void lane_connect(struct channel *channel); /* To the peer's first address. */
void lane_unresolved(struct channel *channel);
void lane_hurry(struct channel *channel);   /* Where it waits, it dials now. */
void lane_restart(struct channel *channel); /* Cuts it, and dials at once. */
void lane_end(struct channel *channel);     /* Cuts it for ever. */
int lane_send(struct channel *channel, const struct frame *frame,
              const struct frame_size *size);
/* A write has failed: cuts it, unless it is cut already. */
void lane_broken(struct channel *channel, int rc);

/* --- transport_write.c -------------------------------------------------- */

/* On an open lane. */
void lane_write(struct channel *channel, const struct frame *frame,
                const struct frame_size *size);
/* Bytes that the kernel has not taken yet, about. */
size_t lane_unwritten(const struct channel *channel);
/* The line has closed: what waited for it is lost. */
void lane_forget_writes(struct channel *channel);

/* --- transport_inbound.c -------------------------------------------------- */

void guest_accept(struct transport *transport, uv_stream_t *listener);
/* Cuts other processes than this instance that say they are the peer. */
void guest_end_doubles(struct peer *peer, uint64_t instance);
void guest_end_all(struct transport *transport);

#endif
