/* whole_server.h - one client of the real server, with its threads, h2o and a backend that answers
 * anything. The first byte of an input chooses the circumstances.
 * Thread: libFuzzer's one. */
#ifndef POSTOFFICE_TESTS_FUZZ_WHOLE_SERVER_H
#define POSTOFFICE_TESTS_FUZZ_WHOLE_SERVER_H

#include "fuzz.h"

#include "http/routes/resources.h"

#include "base/clock.h"
#include "base/logger.h"
#include "http/server/client.h"
#include "http/server/server_internal.h"
#include "tests/unit/http/fake_backend.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum circumstance {
    LARGE_BODIES = 1, /* Otherwise the limit is 70,000 bytes. */
    SPARE = 2,        /* The connection ends after its first answer. */
    HELD = 4,         /* The backend answers only when the client has gone. */
    DEAF = 8,         /* The client reads nothing, and its buffer is small. */
    BROKEN_BACKUP = 16,
};

enum { QUIET_TURNS = 3, SWEEP_PAUSE_MS = 110 };

static struct site {
    uv_loop_t loop;
    struct fake_backend fake;
    struct http_server *server;
} sites[2], *site;

static int client_fd;
static unsigned circumstances;
static struct encoder received;

static void site_open(size_t body_bytes_max)
{
    static const char *const listen[] = {"127.0.0.1:0"};
    const struct http_options options = {.routes = http_routes,
                                         .listen = listen,
                                         .listen_count = 1,
                                         .body_bytes_max = body_bytes_max,
                                         .message_bytes_max = 4096,
                                         .bulk_messages_max = 16,
                                         .connections_max = 64,
                                         .threads = 1,
                                         .heartbeat_ms = 1,
                                         .idle_ms = 2 * SWEEP_PAUSE_MS,
                                         .slow_ms = SWEEP_PAUSE_MS / 2};
    struct error error;
    logger_setup(LOGGER_ERROR, LOGGER_TEXT);
    uv_loop_init(&site->loop);
    fake_init(&site->fake);
    site->fake.list_total = 100;
    site->fake.backup_parts = 3;
    struct backend backend = fake_backend(&site->fake);
    FUZZ_CHECK(http_server_open(&site->loop, &options, &backend, &site->server, &error) == 0);
    site->fake.server = site->server;
}

static void connect_client(uint8_t chosen, struct ssl_ctx_st *tls)
{
    int pair[2], small = 4096;
    circumstances = chosen;
    site = &sites[chosen & LARGE_BODIES];
    if (site->server == NULL)
        site_open(chosen & LARGE_BODIES ? 12 << 20 : 70000);
    site->fake.hold = chosen & HELD;
    site->fake.backup_code = chosen & BROKEN_BACKUP ? ERR_IO : 0;
    FUZZ_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    if (chosen & DEAF)
        setsockopt(pair[1], SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
    client_fd = pair[0];
    received.length = 0;
    threads_serve(site->server->threads, pair[1], (struct ip_address){0}, tls, chosen & SPARE,
                  SOCKET_OWNER_FAMILIAR);
}

/* Returns whether the client has received something. */
static bool turn(void)
{
    static uint8_t bytes[64 * 1024];
    sched_yield();
    site->fake.log[0] = '\0';
    fake_deliver(&site->fake);
    client_sweep(site->server, false);
    uv_run(&site->loop, UV_RUN_NOWAIT);
    ssize_t length = circumstances & DEAF ? 0 : recv(client_fd, bytes, sizeof bytes, 0);
    if (length > 0)
        encoder_bytes(&received, slice_of(bytes, (size_t)length));
    return length > 0;
}

/* Turns until the server has read what it is going to read, and says no more. */
static void settle(void)
{
    for (int quiet = 0, patience = 200, unread = 0; quiet < QUIET_TURNS && patience > 0; patience--)
        quiet = turn() || (ioctl(client_fd, SIOCOUTQ, &unread) == 0 && unread > 0) ? 0 : quiet + 1;
}

/* Gives up when the server has stopped reading. */
static void send_bytes(struct slice bytes)
{
    for (int patience = 200; bytes.length > 0 && patience > 0; patience--) {
        ssize_t length = send(client_fd, bytes.data, bytes.length, MSG_NOSIGNAL);
        if (length < 0 && errno != EAGAIN)
            return;
        if (length > 0)
            bytes = slice_after(bytes, (size_t)length);
        else
            turn();
    }
}

/* Lets the thread's sweep pass. Such pauses get a fifth of the time, so that they do not take all. */
static void pause_for_sweep(void)
{
    static uint64_t began_ms, paused_ms;
    began_ms = began_ms == 0 ? clock_ms() : began_ms;
    settle();
    if (paused_ms > 2000 + (clock_ms() - began_ms) / 5)
        return;
    paused_ms += SWEEP_PAUSE_MS;
    usleep(SWEEP_PAUSE_MS * 1000);
    settle();
}

/* The server must let go of all that the client has begun; libFuzzer's time-out says if not. */
static void disconnect_client(void)
{
    settle();
    close(client_fd);
    circumstances |= DEAF;
    site->fake.hold = false;
    while (threads_connection_count(site->server->threads) > 0) {
        turn();
        /* A stream of events finds out by its next heartbeat that its client has gone. */
        events_sweep(site->server, uv_now(&site->loop));
    }
    FUZZ_CHECK(LIST_EMPTY(&site->server->requests));
}

#endif
