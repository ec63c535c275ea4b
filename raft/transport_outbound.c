/* A lane: one connection to a peer, dialed again whenever it ends, on which
 * this node writes (transport_write.c) and the peer only answers the handshake.
 *
 * One timer serves all states: it ends the wait between dials, gives up a dial
 * that takes too long, and looks at an open line now and then, to ping when
 * nothing went out and to cut it when what went out does not get away. */
#include "base/clock.h"
#include "base/memory.h"
#include "raft/transport_internal.h"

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
    [CHANNEL_ENTRIES] = BOUND_ENTRIES_QUEUE_BYTES,
    [CHANNEL_CONTROL] = BOUND_SMALL_QUEUE_BYTES,
    [CHANNEL_CALLS] = BOUND_CALLS_QUEUE_BYTES,
};

static void on_timer(uv_timer_t *timer);

static void move(struct channel *channel, enum lane_state to)
{
    assert(lane_moves[channel->state] & 1u << to);
    channel->state = to;
}

static struct transport *transport_of(const struct channel *channel)
{
    return channel->peer->transport;
}

static const struct transport_times *times_of(const struct channel *channel)
{
    return &transport_of(channel)->times;
}

static void arm(struct channel *channel, uint64_t ms, uint64_t repeat_ms)
{
    uv_timer_start(&channel->timer, on_timer, ms, repeat_ms);
}

/* --- Cutting and waiting ------------------------------------------------ */

static void try_next_address(struct channel *channel);

/* Half of the time is by chance, so that nodes do not dial in step. */
static void wait_and_dial(struct channel *channel)
{
    uint64_t most = times_of(channel)->backoff_ms_max;
    uint64_t ms = times_of(channel)->backoff_ms_min;
    for (unsigned i = 0; i < channel->failures && ms < most; i++)
        ms *= 2;
    ms = ms < most ? ms : most;
    ms = ms / 2 + transport_random(transport_of(channel)) % (ms / 2 + 1);
    channel->failures++;
    move(channel, LANE_WAITING);
    arm(channel, channel->hurried ? 0 : ms, 0);
    channel->hurried = false;
}

static void end_tls(struct channel *channel)
{
    if (channel->secure == NULL)
        return;
    lane_forget_writes(channel);
    secure_free(channel->secure);
    channel->secure = NULL;
}

static void on_closed(uv_handle_t *handle)
{
    struct channel *channel = handle->data;
    struct peer *peer = channel->peer;
    const struct transport_callbacks *callbacks =
        &transport_of(channel)->callbacks;
    bool was_open = channel->was_open;
    channel->was_open = false;
    end_tls(channel);
    channel->plain_next &= !channel->hurried && peer->found_count > 0;
    if (channel->plain_next)
        channel->address_next--;
    if (!peer->leaving && !was_open && !channel->hurried &&
        channel->address_next < peer->found_count)
        try_next_address(channel);
    else if (!peer->leaving)
        wait_and_dial(channel);
    if (!peer->leaving && was_open && callbacks->disconnected != NULL)
        callbacks->disconnected(callbacks->context, peer->id, channel->kind);
    peer_release(peer);
}

static void cut(struct channel *channel)
{
    identity_lost(&channel->peer->identity, channel->instance);
    channel->instance = 0;
    move(channel, LANE_CLOSING);
    uv_timer_stop(&channel->timer);
    uv_close((uv_handle_t *)&channel->tcp, on_closed);
}

static void fail(struct channel *channel, const struct error *error)
{
    /* A certificate that either side refuses must not split a cluster that only prefers TLS. */
    if (channel->state == LANE_SHAKING && channel->secure != NULL &&
        transport_of(channel)->tls == SECURE_PREFER)
        channel->plain_next = true;
    peer_complain(channel->peer, error);
    cut(channel);
}

/* The peer knows another process as this node. At first that may be what is
 * left of an earlier run. */
static void give_way(struct channel *channel, const struct error *error)
{
    struct transport *transport = transport_of(channel);
    identity_refused(&transport->refusals, clock_ms(),
                     transport_alive_ms(transport));
    if (transport_is_double(transport))
        peer_complain(channel->peer, error);
    cut(channel);
}

static void fail_uv(struct channel *channel, int rc, const char *words)
{
    struct error error = {0};
    transport_uv_error(&error, rc, words);
    fail(channel, &error);
}

void lane_broken(struct channel *channel, int rc)
{
    if (channel->state == LANE_OPEN)
        fail_uv(channel, rc, "write");
}

static bool has_line(const struct channel *channel)
{
    return channel->state == LANE_CONNECTING ||
           channel->state == LANE_SHAKING || channel->state == LANE_OPEN;
}

void lane_restart(struct channel *channel)
{
    channel->hurried = channel->state != LANE_RESOLVING;
    channel->failures = 0;
    if (has_line(channel))
        cut(channel);
    else if (channel->state == LANE_WAITING)
        lane_hurry(channel);
}

void lane_hurry(struct channel *channel)
{
    if (channel->state != LANE_WAITING)
        return;
    channel->hurried = false;
    arm(channel, 0, 0);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct channel *channel = handle->data;
    peer_release(channel->peer);
}

void lane_end(struct channel *channel)
{
    if (has_line(channel))
        cut(channel);
    uv_close((uv_handle_t *)&channel->timer, on_timer_closed);
}

/* --- An open line ------------------------------------------------------- */

/* Small calls find room behind any answers: among them are reports of how a
 * node is, and that an answer did not fit. */
static bool has_room(const struct channel *channel, const struct frame *frame,
                     const struct frame_size *size)
{
    size_t bytes = size->head + size->payload + channel->queued_bytes;
    size_t most = queue_bytes_max[channel->kind];
    if (frame->type == FRAME_ANSWER)
        most = BOUND_ANSWERS_QUEUE_BYTES;
    else if (channel->kind == CHANNEL_CALLS &&
             size->payload <= BOUND_SMALL_FRAME_BYTES)
        most += BOUND_ANSWERS_QUEUE_BYTES;
    return channel->queued_bytes == 0 || bytes <= most;
}

int lane_send(struct channel *channel, const struct frame *frame,
              const struct frame_size *size)
{
    if (channel->state != LANE_OPEN)
        return ERR_UNAVAILABLE;
    if (!has_room(channel, frame, size)) {
        transport_of(channel)->figures.frames_dropped++;
        return ERR_BUSY;
    }
    lane_write(channel, frame, size);
    return 0;
}

static void ping(struct channel *channel)
{
    const struct frame frame = {.type = FRAME_PING};
    struct frame_size size;
    int rc = frame_measure(&frame, &size);
    assert(rc == 0);
    lane_write(channel, &frame, &size);
}

static void look(struct channel *channel)
{
    uint64_t gone = channel->pushed_bytes - lane_unwritten(channel);
    bool stuck = channel->queued_bytes > 0 && gone == channel->seen_gone;
    bool quiet = channel->pushed_bytes == channel->seen_pushed;
    channel->stuck_looks = stuck ? channel->stuck_looks + 1 : 0;
    channel->failures = 0;
    channel->seen_gone = gone;
    if (channel->stuck_looks >= IDLE_LOOKS) {
        struct error error = {0};
        error_set(&error, ERR_UNAVAILABLE, "it has taken nothing for %u ms",
                  times_of(channel)->idle_ms);
        fail(channel, &error);
        return;
    }
    if (quiet && channel->queued_bytes == 0)
        ping(channel);
    channel->seen_pushed = channel->pushed_bytes;
}

/* Who is found at the peer's address is the peer. False: the address leads to
 * two processes, and the other one was there first. */
static bool settle_identity(struct channel *channel)
{
    struct peer *peer = channel->peer;
    uint64_t instance = channel->handshake.peer.instance;
    struct error error = {0};
    peer->level = channel->handshake.peer.level;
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
        cut(channel);
        return false;
    }
    channel->instance = instance;
    for (unsigned i = 0; i < LANES; i++)
        if (peer->lanes[i].instance != 0 && peer->lanes[i].instance != instance)
            lane_restart(&peer->lanes[i]);
    guest_end_doubles(peer, instance);
    return true;
}

static void open_up(struct channel *channel)
{
    if (!settle_identity(channel))
        return;
    struct peer *peer = channel->peer;
    const struct transport_callbacks *callbacks =
        &transport_of(channel)->callbacks;
    uint64_t often = times_of(channel)->idle_ms / IDLE_LOOKS + 1;
    move(channel, LANE_OPEN);
    channel->was_open = true;
    channel->stuck_looks = 0;
    channel->seen_pushed = channel->pushed_bytes;
    channel->seen_gone = channel->pushed_bytes;
    arm(channel, often, often);
    peer_reached(peer);
    if (callbacks->connected != NULL)
        callbacks->connected(callbacks->context, peer->id,
                             channel->handshake.peer.raft_id, channel->kind);
}

/* --- Dialing ------------------------------------------------------------ */

static void on_room(uv_handle_t *handle, size_t size, uv_buf_t *ret)
{
    struct channel *channel = handle->data;
    (void)size;
    *ret = channel->secure == NULL
               ? uv_buf_init((char *)channel->input, sizeof channel->input)
               : transport_sealed_room(transport_of(channel));
}

static void on_heard(struct channel *channel, size_t length)
{
    struct error error = {0};
    size_t used = 0;
    int rc = handshake_receive(&channel->handshake,
                               slice_of(channel->input, length), &used, &error);
    channel->peer->succeeds = handshake_succeeds(
        channel->handshake.peer.cluster_id, transport_of(channel)->cluster_id);
    if (rc == 0)
        rc = transport_say(&channel->tcp, channel->secure,
                           handshake_output(&channel->handshake), &error);
    if (rc == 0 && used < length)
        rc = error_set(&error, ERR_INVALID,
                       "it says more than the handshake has");
    if (rc == ERR_LOCKED)
        give_way(channel, &error);
    else if (rc != 0)
        fail(channel, &error);
    else if (handshake_done(&channel->handshake))
        open_up(channel);
}

static void on_heard_sealed(struct channel *channel, struct slice bytes)
{
    struct error error = {0};
    struct error unsaid = {0};
    size_t length;
    int rc;
    secure_feed(channel->secure, bytes);
    do {
        rc = secure_read(channel->secure, channel->input, sizeof channel->input,
                         &length, &error);
        if (length > 0)
            on_heard(channel, length);
    } while (length > 0 && channel->state == LANE_SHAKING);
    if (channel->state != LANE_SHAKING)
        return;
    int said = transport_say(&channel->tcp, channel->secure, slice_of(NULL, 0),
                             &unsaid);
    if (rc != 0 || said != 0)
        fail(channel, rc != 0 ? &error : &unsaid);
}

/* It ended before it was through. */
static void on_interrupted(struct channel *channel)
{
    struct error error = {0};
    if (channel->secure == NULL || channel->heard) {
        handshake_interrupted(&channel->handshake, &error);
        fail(channel, &error);
    } else if (transport_of(channel)->tls == SECURE_PREFER) {
        channel->plain_next = true;
        cut(channel);
    } else {
        error_set(&error, ERR_INVALID,
                  "it went away when it heard TLS: has it --cluster-tls-cert?");
        fail(channel, &error);
    }
}

static void on_read(uv_stream_t *stream, ssize_t length, const uv_buf_t *buffer)
{
    struct channel *channel = stream->data;
    struct error error = {0};
    if (length == 0 || !has_line(channel))
        return;
    if (channel->state == LANE_SHAKING && length > 0) {
        channel->heard = true;
        if (channel->secure != NULL)
            on_heard_sealed(channel, slice_of(buffer->base, (size_t)length));
        else
            on_heard(channel, (size_t)length);
        return;
    }
    if (channel->state == LANE_SHAKING) {
        on_interrupted(channel);
        return;
    }
    if (length > 0)
        error_set(&error, ERR_INVALID, "it speaks where it should listen");
    else
        transport_uv_error(&error, (int)length, "it closed the connection");
    fail(channel, &error);
}

/* The kernel gives the line up when what was sent stays unacknowledged, as
 * when the other machine has gone without a word. Without the option, only
 * later. */
static void set_options(struct channel *channel)
{
    uv_os_fd_t fd;
    unsigned ms = times_of(channel)->idle_ms;
    uv_tcp_nodelay(&channel->tcp, 1);
    if (uv_fileno((uv_handle_t *)&channel->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

static void begin_tls(struct channel *channel)
{
    const struct transport *transport = transport_of(channel);
    if (transport->tls >= SECURE_PREFER && !channel->plain)
        channel->secure =
            secure_new(transport->credentials, channel->peer->endpoint.host);
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct channel *channel = connect->data;
    struct error error = {0};
    if (channel->state != LANE_CONNECTING)
        return;
    if (status < 0) {
        fail_uv(channel, status, "connect");
        return;
    }
    move(channel, LANE_SHAKING);
    set_options(channel);
    begin_tls(channel);
    int rc = transport_shake(transport_of(channel), &channel->tcp,
                             HANDSHAKE_DIALER, channel->peer->id, channel->kind,
                             &channel->handshake, &error);
    if (rc == 0)
        rc = transport_say(&channel->tcp, channel->secure,
                           handshake_output(&channel->handshake), &error);
    if (rc == 0) {
        int code =
            uv_read_start((uv_stream_t *)&channel->tcp, on_room, on_read);
        rc = code == 0 ? 0 : transport_uv_error(&error, code, "read");
    }
    if (rc != 0)
        fail(channel, &error);
}

static void try_next_address(struct channel *channel)
{
    struct peer *peer = channel->peer;
    const struct sockaddr_storage *address =
        &peer->found[channel->address_next++];
    uv_tcp_init(transport_of(channel)->loop, &channel->tcp);
    channel->tcp.data = channel;
    channel->connect.data = channel;
    peer->holds++;
    transport_of(channel)->figures.dials++;
    channel->plain = channel->plain_next;
    channel->plain_next = false;
    channel->heard = false;
    move(channel, LANE_CONNECTING);
    arm(channel, times_of(channel)->dial_ms, 0);
    int rc = uv_tcp_connect(&channel->connect, &channel->tcp,
                            (const struct sockaddr *)address, on_connected);
    if (rc != 0)
        fail_uv(channel, rc, "connect");
}

void lane_connect(struct channel *channel)
{
    channel->address_next = 0;
    try_next_address(channel);
}

void lane_unresolved(struct channel *channel)
{
    wait_and_dial(channel);
}

static void on_timer(uv_timer_t *timer)
{
    struct channel *channel = timer->data;
    struct error error = {0};
    switch (channel->state) {
    case LANE_WAITING:
        move(channel, LANE_RESOLVING);
        peer_resolve(channel->peer, channel);
        break;
    case LANE_CONNECTING:
    case LANE_SHAKING:
        error_set(&error, ERR_UNAVAILABLE, "no answer within %u ms",
                  times_of(channel)->dial_ms);
        fail(channel, &error);
        break;
    case LANE_OPEN:
        look(channel);
        break;
    case LANE_RESOLVING:
    case LANE_CLOSING:
        break;
    }
}

void lane_init(struct channel *channel, struct peer *peer,
               enum frame_channel kind)
{
    channel->peer = peer;
    channel->kind = kind;
    channel->state = LANE_WAITING;
    uv_timer_init(peer->transport->loop, &channel->timer);
    channel->timer.data = channel;
    peer->holds++;
    arm(channel, 0, 0);
}
