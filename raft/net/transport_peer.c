/* A peer: its address, with at most one lookup at a time for all channels, and the log lines about
 * it. */
#include "base/clock.h"
#include "base/logger.h"
#include "base/memory.h"
#include "raft/net/transport_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum {
    CALLER_MS = 60000, /* No DNS cache in Kubernetes keeps a name longer. */
    /* The name server needs a moment to learn of a new pod, and would cache its absence. */
    CALLER_ASK_MS = 2000,
};

/* --- Adding, moving and removing --- */

static int take_address(struct peer *peer, const char *text, struct error *error)
{
    int rc = endpoint_parse(text, &peer->endpoint, error);
    if (rc != 0)
        return rc;
    assert(strlen(text) < sizeof peer->text);
    memcpy(peer->text, text, strlen(text) + 1);
    return 0;
}

struct peer *peer_new(struct transport *transport, uint64_t id, const char *address,
                      struct error *error)
{
    struct peer *peer = memory_new_zeroed(1, sizeof *peer);
    peer->transport = transport;
    peer->id = id;
    if (take_address(peer, address, error) != 0) {
        free(peer);
        return NULL;
    }
    transport->holds++;
    for (unsigned i = 0; i < CHANNELS; i++)
        channel_init(&peer->channels[i], peer, (enum frame_channel)i);
    return peer;
}

int peer_move(struct peer *peer, const char *address, struct error *error)
{
    if (strcmp(peer->text, address) == 0)
        return 0;
    int rc = take_address(peer, address, error);
    if (rc != 0)
        return rc;
    peer->moved = peer->resolving;
    peer->caller.since_ms = 0;
    peer_restart(peer);
    return 0;
}

void peer_restart(struct peer *peer)
{
    peer->found_count = 0;
    if (!peer->removed)
        for (unsigned i = 0; i < CHANNELS; i++)
            channel_restart(&peer->channels[i]);
}

void peer_dial_now(struct peer *peer, const struct ip_address *from)
{
    struct peer_caller *caller = &peer->caller;
    if (!caller->asking && !ip_address_equal(&caller->address, from)) {
        caller->address = *from;
        caller->since_ms = caller->asked_ms = clock_ms();
        caller->confirmed = false;
    }
    if (!peer->removed)
        for (unsigned i = 0; i < CHANNELS; i++)
            channel_dial_now(&peer->channels[i]);
}

void peer_leave(struct peer *peer)
{
    if (peer->removed)
        return;
    peer->removed = true;
    if (peer->resolving)
        uv_cancel((uv_req_t *)&peer->lookup);
    if (peer->caller.asking)
        uv_cancel((uv_req_t *)&peer->caller.lookup);
    for (unsigned i = 0; i < CHANNELS; i++)
        channel_close(&peer->channels[i]);
}

void peer_release(struct peer *peer)
{
    struct transport *transport = peer->transport;
    if (--peer->holds > 0)
        return;
    assert(peer->removed);
    unsigned at = 0;
    while (transport->peers[at] != peer)
        at++;
    transport->peers[at] = transport->peers[--transport->peers_count];
    free(peer);
    transport_release(transport);
}

/* --- Resolving the address --- */

static void look_up(struct peer *peer);

/* The peer's name may lack the domain that the resolver adds. */
static void on_caller_named(uv_getnameinfo_t *lookup, int status, const char *name,
                            const char *service)
{
    struct peer *peer = lookup->data;
    size_t length = strlen(peer->endpoint.host);
    (void)service;
    peer->caller.asking = false;
    peer->caller.confirmed = status == 0 && strncasecmp(name, peer->endpoint.host, length) == 0 &&
                             (name[length] == '\0' || name[length] == '.');
    if (peer->caller.confirmed)
        peer_dial_now(peer, &peer->caller.address);
    peer_release(peer);
}

static bool was_found(const struct ip_address *wanted, const struct addrinfo *found)
{
    struct ip_address address;
    for (; found != NULL; found = found->ai_next)
        if (ip_address_of_socket(found->ai_addr, &address, NULL) &&
            ip_address_equal(&address, wanted))
            return true;
    return false;
}

/* A peer that has restarted at another address dials this node at once, while a cache may return
 * its old address for half a minute. The caller's address is dialed only if a reverse lookup gives
 * the peer's name: the process at a member's name is the member, and a copy elsewhere is not
 * (identity.h). */
static void take_caller(struct peer *peer, const struct addrinfo *found)
{
    struct peer_caller *caller = &peer->caller;
    struct endpoint endpoint = {.port = peer->endpoint.port};
    struct sockaddr_storage socket = {0};
    uint64_t now_ms = clock_ms();
    if (caller->since_ms == 0 || now_ms - caller->since_ms > CALLER_MS ||
        was_found(&caller->address, found))
        return;
    ip_address_format(&caller->address, endpoint.host);
    if (!endpoint_socket(&endpoint, &socket))
        return;
    if (caller->confirmed) {
        peer->found[peer->found_count++] = socket;
    } else if (!caller->asking && now_ms - caller->asked_ms >= CALLER_ASK_MS &&
               uv_getnameinfo(peer->transport->loop, &caller->lookup, on_caller_named,
                              (struct sockaddr *)&socket, NI_NAMEREQD) == 0) {
        caller->lookup.data = peer;
        caller->asking = true;
        caller->asked_ms = now_ms;
        peer->holds++;
    }
}

/* A silent address costs the time of a dial. */
static void prefer_worked(struct peer *peer, unsigned first)
{
    for (unsigned i = first + 1; i < peer->found_count; i++) {
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the count is bounded. */
        if (memcmp(&peer->found[i], &peer->worked, sizeof peer->worked) != 0)
            continue;
        peer->found[i] = peer->found[first];
        peer->found[first] = peer->worked;
    }
}

static void take_found(struct peer *peer, const struct addrinfo *found)
{
    memset(peer->found, 0, sizeof peer->found);
    peer->found_count = 0;
    if (!peer->removed && !peer->moved)
        take_caller(peer, found);
    unsigned first = peer->found_count;
    for (; found != NULL && peer->found_count < PEER_ADDRESSES; found = found->ai_next)
        memcpy(&peer->found[peer->found_count++], found->ai_addr, found->ai_addrlen);
    prefer_worked(peer, first);
}

static void notify_channels(struct peer *peer, int status)
{
    if (peer->found_count == 0) {
        struct error error = {0};
        transport_uv_error(&error, status, "look up its address");
        peer_warn(peer, &error);
    }
    for (unsigned i = 0; i < CHANNELS; i++) {
        struct channel *channel = &peer->channels[i];
        if (channel->state != CHANNEL_RESOLVING)
            continue;
        if (peer->found_count > 0)
            channel_connect(channel);
        else
            channel_unresolved(channel);
    }
}

static void on_looked_up(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct peer *peer = lookup->data;
    peer->resolving = false;
    take_found(peer, found);
    uv_freeaddrinfo(found);
    if (!peer->removed && peer->moved)
        look_up(peer);
    else if (!peer->removed)
        notify_channels(peer, status < 0 ? status : UV_EAI_NODATA);
    peer_release(peer);
}

static void look_up(struct peer *peer)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char port[ENDPOINT_PORT];
    peer->moved = false;
    peer->found_count = 0;
    int rc = uv_getaddrinfo(peer->transport->loop, &peer->lookup, on_looked_up, peer->endpoint.host,
                            endpoint_port(&peer->endpoint, port), &hints);
    if (rc != 0) {
        notify_channels(peer, rc);
        return;
    }
    peer->lookup.data = peer;
    peer->resolving = true;
    peer->holds++;
}

void peer_resolve(struct peer *peer, struct channel *channel)
{
    if (peer->resolving)
        return;
    if (!endpoint_socket(&peer->endpoint, &peer->found[0])) {
        look_up(peer);
        return;
    }
    peer->found_count = 1;
    channel_connect(channel);
}

/* --- Logging --- */

void peer_warn(struct peer *peer, const struct error *error)
{
    struct transport *transport = peer->transport;
    uint64_t silenced;
    if (!log_throttle_allows(&transport->peer_warnings, &transport_log_rate,
                             log_throttle_key(peer->text), clock_ms(), &silenced))
        return;
    peer->logged_connected = false;
    transport->statistics.warnings++;
    LOG_WARN("transport", "a member cannot be reached", FIELD_U64("node", handshake_node(peer->id)),
             FIELD_TEXT("address", peer->text), FIELD_TEXT("reason", error->text),
             FIELD_U64("not_logged_before", silenced));
}

bool peer_note_duplicate(struct peer *peer, const char *source)
{
    uint64_t now = clock_ms();
    uint64_t alive = transport_alive_ms(peer->transport);
    identity_refused(&peer->duplicates, now, alive);
    snprintf(peer->duplicate_source, sizeof peer->duplicate_source, "%s", source);
    return identity_is_duplicate(&peer->duplicates, now, alive);
}

static const char *tls_text(const struct secure *secure)
{
    return secure_has_certificates(secure) ? "yes" : secure != NULL ? "secret" : "no";
}

void peer_reached(struct peer *peer)
{
    for (unsigned i = 0; i < CHANNELS; i++)
        if (peer->channels[i].state != CHANNEL_OPEN)
            return;
    if (peer->logged_connected)
        return;
    peer->logged_connected = true;
    LOG_INFO("transport", "connected to a member", FIELD_U64("node", handshake_node(peer->id)),
             FIELD_TEXT("address", peer->text),
             FIELD_TEXT("tls", tls_text(peer->channels[0].secure)));
}
