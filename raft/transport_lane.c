/* A lane: one connection to a peer, dialed again whenever it ends, on which
 * this node writes (transport_write.c) and the peer only answers the handshake.
 *
 * One timer serves all states: it ends the wait between dials, gives up a dial
 * that takes too long, and looks at an open line now and then, to ping when
 * nothing went out and to cut it when what went out does not get away. */
#include "base/clock.h"
#include "base/memory.h"
#include "raft/transport_inside.h"

#include <assert.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#define TO(state) (1u << LANE_##state)
static const unsigned lane_moves[] = {
    [LANE_WAITING] = TO(RESOLVING),
    [LANE_RESOLVING] = TO(CONNECTING) | TO(WAITING),
    [LANE_CONNECTING] = TO(SHAKING) | TO(CLOSING),
    [LANE_SHAKING] = TO(OPEN) | TO(CLOSING),
    [LANE_OPEN] = TO(CLOSING),
    [LANE_CLOSING] = TO(CONNECTING) | TO(WAITING),
};

static const size_t queue_bytes_max[LANES] = {
    [LANE_ENTRIES] = BOUND_ENTRIES_QUEUE_BYTES,
    [LANE_SMALL] = BOUND_SMALL_QUEUE_BYTES,
    [LANE_CALLS] = BOUND_CALLS_QUEUE_BYTES,
};

static void on_timer(uv_timer_t *timer);

static void move(struct lane *lane, enum lane_state to)
{
    assert(lane_moves[lane->state] & 1u << to);
    lane->state = to;
}

static struct transport *transport_of(const struct lane *lane)
{
    return lane->peer->transport;
}

static const struct transport_times *times_of(const struct lane *lane)
{
    return &transport_of(lane)->times;
}

static void arm(struct lane *lane, uint64_t ms, uint64_t repeat_ms)
{
    uv_timer_start(&lane->timer, on_timer, ms, repeat_ms);
}

/* --- Cutting and waiting ------------------------------------------------ */

static void try_next_address(struct lane *lane);

/* Half of the time is by chance, so that nodes do not dial in step. */
static void wait_and_dial(struct lane *lane)
{
    uint64_t most = times_of(lane)->backoff_ms_max;
    uint64_t ms = times_of(lane)->backoff_ms_min;
    for (unsigned i = 0; i < lane->failures && ms < most; i++)
        ms *= 2;
    ms = ms < most ? ms : most;
    ms = ms / 2 + transport_random(transport_of(lane)) % (ms / 2 + 1);
    lane->failures++;
    move(lane, LANE_WAITING);
    arm(lane, lane->hurried ? 0 : ms, 0);
    lane->hurried = false;
}

static void end_tls(struct lane *lane)
{
    if (lane->secure == NULL)
        return;
    lane_forget_writes(lane);
    secure_free(lane->secure);
    lane->secure = NULL;
}

static void on_closed(uv_handle_t *handle)
{
    struct lane *lane = handle->data;
    struct peer *peer = lane->peer;
    const struct transport_callbacks *callbacks =
        &transport_of(lane)->callbacks;
    bool was_open = lane->was_open;
    lane->was_open = false;
    end_tls(lane);
    lane->plain_next &= !lane->hurried && peer->found_count > 0;
    if (lane->plain_next)
        lane->address_next--;
    if (!peer->leaving && !was_open && !lane->hurried &&
        lane->address_next < peer->found_count)
        try_next_address(lane);
    else if (!peer->leaving)
        wait_and_dial(lane);
    if (!peer->leaving && was_open && callbacks->disconnected != NULL)
        callbacks->disconnected(callbacks->context, peer->id, lane->kind);
    peer_release(peer);
}

static void cut(struct lane *lane)
{
    identity_lost(&lane->peer->identity, lane->instance);
    lane->instance = 0;
    move(lane, LANE_CLOSING);
    uv_timer_stop(&lane->timer);
    uv_close((uv_handle_t *)&lane->tcp, on_closed);
}

static void fail(struct lane *lane, const struct error *error)
{
    /* A certificate that either side refuses must not split a cluster that only prefers TLS. */
    if (lane->state == LANE_SHAKING && lane->secure != NULL &&
        transport_of(lane)->tls == SECURE_PREFER)
        lane->plain_next = true;
    peer_complain(lane->peer, error);
    cut(lane);
}

/* The peer knows another process as this node. At first that may be what is
 * left of an earlier run. */
static void give_way(struct lane *lane, const struct error *error)
{
    struct transport *transport = transport_of(lane);
    identity_refused(&transport->refusals, clock_ms(),
                     transport_alive_ms(transport));
    if (transport_is_double(transport))
        peer_complain(lane->peer, error);
    cut(lane);
}

static void fail_uv(struct lane *lane, int rc, const char *words)
{
    struct error error = {0};
    transport_uv_error(&error, rc, words);
    fail(lane, &error);
}

void lane_broken(struct lane *lane, int rc)
{
    if (lane->state == LANE_OPEN)
        fail_uv(lane, rc, "write");
}

static bool has_line(const struct lane *lane)
{
    return lane->state == LANE_CONNECTING || lane->state == LANE_SHAKING ||
           lane->state == LANE_OPEN;
}

void lane_restart(struct lane *lane)
{
    lane->hurried = lane->state != LANE_RESOLVING;
    lane->failures = 0;
    if (has_line(lane))
        cut(lane);
    else if (lane->state == LANE_WAITING)
        lane_hurry(lane);
}

void lane_hurry(struct lane *lane)
{
    if (lane->state != LANE_WAITING)
        return;
    lane->hurried = false;
    arm(lane, 0, 0);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct lane *lane = handle->data;
    peer_release(lane->peer);
}

void lane_end(struct lane *lane)
{
    if (has_line(lane))
        cut(lane);
    uv_close((uv_handle_t *)&lane->timer, on_timer_closed);
}

/* --- An open line ------------------------------------------------------- */

/* Small calls find room behind any answers: among them are reports of how a
 * node is, and that an answer did not fit. */
static bool has_room(const struct lane *lane, const struct frame *frame,
                     const struct frame_size *size)
{
    size_t bytes = size->head + size->payload + lane->queued_bytes;
    size_t most = queue_bytes_max[lane->kind];
    if (frame->type == FRAME_ANSWER)
        most = BOUND_ANSWERS_QUEUE_BYTES;
    else if (lane->kind == LANE_CALLS &&
             size->payload <= BOUND_SMALL_FRAME_BYTES)
        most += BOUND_ANSWERS_QUEUE_BYTES;
    return lane->queued_bytes == 0 || bytes <= most;
}

int lane_send(struct lane *lane, const struct frame *frame,
              const struct frame_size *size)
{
    if (lane->state != LANE_OPEN)
        return ERR_UNAVAILABLE;
    if (!has_room(lane, frame, size)) {
        transport_of(lane)->figures.frames_dropped++;
        return ERR_BUSY;
    }
    lane_write(lane, frame, size);
    return 0;
}

static void ping(struct lane *lane)
{
    const struct frame frame = {.type = FRAME_PING};
    struct frame_size size;
    int rc = frame_measure(&frame, &size);
    assert(rc == 0);
    lane_write(lane, &frame, &size);
}

static void look(struct lane *lane)
{
    uint64_t gone = lane->pushed_bytes - lane_unwritten(lane);
    bool stuck = lane->queued_bytes > 0 && gone == lane->seen_gone;
    bool quiet = lane->pushed_bytes == lane->seen_pushed;
    lane->stuck_looks = stuck ? lane->stuck_looks + 1 : 0;
    lane->failures = 0;
    lane->seen_gone = gone;
    if (lane->stuck_looks >= IDLE_LOOKS) {
        struct error error = {0};
        error_set(&error, ERR_UNAVAILABLE, "it has taken nothing for %u ms",
                  times_of(lane)->idle_ms);
        fail(lane, &error);
        return;
    }
    if (quiet && lane->queued_bytes == 0)
        ping(lane);
    lane->seen_pushed = lane->pushed_bytes;
}

/* Who is found at the peer's address is the peer. False: the address leads to
 * two processes, and the other one was there first. */
static bool settle_identity(struct lane *lane)
{
    struct peer *peer = lane->peer;
    uint64_t instance = lane->handshake.peer.instance;
    struct error error = {0};
    peer->level = lane->handshake.peer.level;
    if (instance == 0)
        return true;
    if (!identity_found(&peer->identity, instance, clock_ms(),
                        transport_alive_ms(peer->transport))) {
        error_set(&error, ERR_LOCKED,
                  "its address leads to two processes that say that they are "
                  "node %u: stop one of them",
                  handshake_node(peer->id));
        if (peer_doubled(peer, peer->text))
            peer_complain(peer, &error);
        cut(lane);
        return false;
    }
    lane->instance = instance;
    for (unsigned i = 0; i < LANES; i++)
        if (peer->lanes[i].instance != 0 && peer->lanes[i].instance != instance)
            lane_restart(&peer->lanes[i]);
    guest_end_doubles(peer, instance);
    return true;
}

static void open_up(struct lane *lane)
{
    if (!settle_identity(lane))
        return;
    struct peer *peer = lane->peer;
    const struct transport_callbacks *callbacks =
        &transport_of(lane)->callbacks;
    uint64_t often = times_of(lane)->idle_ms / IDLE_LOOKS + 1;
    move(lane, LANE_OPEN);
    lane->was_open = true;
    lane->stuck_looks = 0;
    lane->seen_pushed = lane->pushed_bytes;
    lane->seen_gone = lane->pushed_bytes;
    arm(lane, often, often);
    peer_reached(peer);
    if (callbacks->connected != NULL)
        callbacks->connected(callbacks->context, peer->id,
                             lane->handshake.peer.raft_id, lane->kind);
}

/* --- Dialing ------------------------------------------------------------ */

static void on_room(uv_handle_t *handle, size_t size, uv_buf_t *ret)
{
    struct lane *lane = handle->data;
    (void)size;
    *ret = lane->secure == NULL
               ? uv_buf_init((char *)lane->input, sizeof lane->input)
               : transport_sealed_room(transport_of(lane));
}

static void on_heard(struct lane *lane, size_t length)
{
    struct error error = {0};
    size_t used = 0;
    int rc = handshake_receive(&lane->handshake, slice_of(lane->input, length),
                               &used, &error);
    lane->peer->succeeds = handshake_succeeds(lane->handshake.peer.cluster_id,
                                              transport_of(lane)->cluster_id);
    if (rc == 0)
        rc = transport_say(&lane->tcp, lane->secure,
                           handshake_output(&lane->handshake), &error);
    if (rc == 0 && used < length)
        rc = error_set(&error, ERR_INVALID,
                       "it says more than the handshake has");
    if (rc == ERR_LOCKED)
        give_way(lane, &error);
    else if (rc != 0)
        fail(lane, &error);
    else if (handshake_done(&lane->handshake))
        open_up(lane);
}

static void on_heard_sealed(struct lane *lane, struct slice bytes)
{
    struct error error = {0};
    struct error unsaid = {0};
    size_t length;
    int rc;
    secure_feed(lane->secure, bytes);
    do {
        rc = secure_read(lane->secure, lane->input, sizeof lane->input, &length,
                         &error);
        if (length > 0)
            on_heard(lane, length);
    } while (length > 0 && lane->state == LANE_SHAKING);
    if (lane->state != LANE_SHAKING)
        return;
    int said =
        transport_say(&lane->tcp, lane->secure, slice_of(NULL, 0), &unsaid);
    if (rc != 0 || said != 0)
        fail(lane, rc != 0 ? &error : &unsaid);
}

/* It ended before it was through. */
static void on_interrupted(struct lane *lane)
{
    struct error error = {0};
    if (lane->secure == NULL || lane->heard) {
        handshake_interrupted(&lane->handshake, &error);
        fail(lane, &error);
    } else if (transport_of(lane)->tls == SECURE_PREFER) {
        lane->plain_next = true;
        cut(lane);
    } else {
        error_set(&error, ERR_INVALID,
                  "it went away when it heard TLS: has it --cluster-tls-cert?");
        fail(lane, &error);
    }
}

static void on_read(uv_stream_t *stream, ssize_t length, const uv_buf_t *buffer)
{
    struct lane *lane = stream->data;
    struct error error = {0};
    if (length == 0 || !has_line(lane))
        return;
    if (lane->state == LANE_SHAKING && length > 0) {
        lane->heard = true;
        if (lane->secure != NULL)
            on_heard_sealed(lane, slice_of(buffer->base, (size_t)length));
        else
            on_heard(lane, (size_t)length);
        return;
    }
    if (lane->state == LANE_SHAKING) {
        on_interrupted(lane);
        return;
    }
    if (length > 0)
        error_set(&error, ERR_INVALID, "it speaks where it should listen");
    else
        transport_uv_error(&error, (int)length, "it closed the connection");
    fail(lane, &error);
}

/* The kernel gives the line up when what was sent stays unacknowledged, as
 * when the other machine has gone without a word. Without the option, only
 * later. */
static void set_options(struct lane *lane)
{
    uv_os_fd_t fd;
    unsigned ms = times_of(lane)->idle_ms;
    uv_tcp_nodelay(&lane->tcp, 1);
    if (uv_fileno((uv_handle_t *)&lane->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

static void begin_tls(struct lane *lane)
{
    const struct transport *transport = transport_of(lane);
    if (transport->tls >= SECURE_PREFER && !lane->plain)
        lane->secure =
            secure_new(transport->credentials, lane->peer->endpoint.host);
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct lane *lane = connect->data;
    struct error error = {0};
    if (lane->state != LANE_CONNECTING)
        return;
    if (status < 0) {
        fail_uv(lane, status, "connect");
        return;
    }
    move(lane, LANE_SHAKING);
    set_options(lane);
    begin_tls(lane);
    int rc =
        transport_shake(transport_of(lane), &lane->tcp, HANDSHAKE_DIALER,
                        lane->peer->id, lane->kind, &lane->handshake, &error);
    if (rc == 0)
        rc = transport_say(&lane->tcp, lane->secure,
                           handshake_output(&lane->handshake), &error);
    if (rc == 0) {
        int code = uv_read_start((uv_stream_t *)&lane->tcp, on_room, on_read);
        rc = code == 0 ? 0 : transport_uv_error(&error, code, "read");
    }
    if (rc != 0)
        fail(lane, &error);
}

static void try_next_address(struct lane *lane)
{
    struct peer *peer = lane->peer;
    const struct sockaddr_storage *address = &peer->found[lane->address_next++];
    uv_tcp_init(transport_of(lane)->loop, &lane->tcp);
    lane->tcp.data = lane;
    lane->connect.data = lane;
    peer->holds++;
    transport_of(lane)->figures.dials++;
    lane->plain = lane->plain_next;
    lane->plain_next = false;
    lane->heard = false;
    move(lane, LANE_CONNECTING);
    arm(lane, times_of(lane)->dial_ms, 0);
    int rc = uv_tcp_connect(&lane->connect, &lane->tcp,
                            (const struct sockaddr *)address, on_connected);
    if (rc != 0)
        fail_uv(lane, rc, "connect");
}

void lane_connect(struct lane *lane)
{
    lane->address_next = 0;
    try_next_address(lane);
}

void lane_unresolved(struct lane *lane)
{
    wait_and_dial(lane);
}

static void on_timer(uv_timer_t *timer)
{
    struct lane *lane = timer->data;
    struct error error = {0};
    switch (lane->state) {
    case LANE_WAITING:
        move(lane, LANE_RESOLVING);
        peer_resolve(lane->peer, lane);
        break;
    case LANE_CONNECTING:
    case LANE_SHAKING:
        error_set(&error, ERR_UNAVAILABLE, "no answer within %u ms",
                  times_of(lane)->dial_ms);
        fail(lane, &error);
        break;
    case LANE_OPEN:
        look(lane);
        break;
    case LANE_RESOLVING:
    case LANE_CLOSING:
        break;
    }
}

void lane_init(struct lane *lane, struct peer *peer, enum frame_lane kind)
{
    lane->peer = peer;
    lane->kind = kind;
    lane->state = LANE_WAITING;
    uv_timer_init(peer->transport->loop, &lane->timer);
    lane->timer.data = lane;
    peer->holds++;
    arm(lane, 0, 0);
}
