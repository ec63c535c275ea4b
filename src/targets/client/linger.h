/* linger.h - decides how long an idle https connection stays open and is reused; without I/O.
 *
 * Most hosts announce no keep-alive timeout, but keep an idle connection for a minute or more. So a
 * connection *lingers*: it stays open beyond the time that keep_alive.h allows. That shows how long
 * its host waits before it closes, without risking a request.
 *
 * The *mark* is how long an idle connection to that host has been seen to stay open. If the host
 * closes one sooner, the mark is lowered. A lingering connection is reused only while its idle time
 * is at least KEEP_ALIVE_MARGIN_MS below the mark.
 *
 *     response --- keep_alive.h ---|--- lingers, reused ---|--- lingers, only watched ---| 52 s
 *                                                 the mark, less the margin
 *
 * A TCP keep-alive checks a lingering connection every five seconds. A request can still be lost if
 * servers with different timeouts share a name, or if a server reloads or vanishes just before it.
 * With a vanished server, the retry comes only after seconds_timeout. A pod that has left its
 * Service also still gets requests, for up to two minutes. Any failure closes that connection and
 * costs the message a retry. These requests take no lingering connection:
 *
 * - those of links, and of publishers with at_most_once;
 * - a message's last attempt, and any attempt of a message that expires within seconds_timeout plus
 *   twice retry_max_seconds;
 * - those that a failing pod's status could settle: deletions, and those of publishers with
 *   success_statuses, or with dead_statuses other than 410;
 * - those through a proxy or `postoffice forward`, to Pub/Sub, or over HTTP/2.
 *
 * A 410, or a 503 with Retry-After, would stop the whole publisher. So on a lingering connection
 * neither counts, and the request is repeated on a new one.
 *
 * An idle connection occupies a place at its server. A new connection therefore first closes the
 * oldest lingering one at its address and port, whatever that one's host name. Many names at one
 * address gain little for that reason, and neither does a target with exactly constant gaps between
 * its messages. Both still resume their TLS sessions.
 *
 * A server that allows exactly max_in_flight connections may see the close too late, and refuse an
 * attempt. If a new connection fails or gets no answer for 1.5 seconds, further idle ones are
 * closed. After that, or after a lost request, the host's connections do not linger for an hour.
 *
 * Times are milliseconds that never run back; `since_ms` is when a connection became idle.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_TARGETS_LINGER_H
#define POSTOFFICE_TARGETS_LINGER_H

#include <stdint.h>

enum {
    /* The longest time for which an idle connection stays open. Many load balancers close one after
     * 60 s. */
    LINGER_MS = 52 * 1000,
    /* The interval of TCP keep-alives, which show that the network path still works. */
    LINGER_PROBE_SECONDS = 5,
    /* If a new connection takes longer than this, the server may be out of connection slots. */
    LINGER_CONNECT_MS = 1500,
    /* If a server is slow to accept a connection but has accepted another one within this time, it
     * is taken to be busy rather than out of connection slots. */
    LINGER_ACCEPTING_MS = 1000,
    LINGER_PAUSE_MS = 3600 * 1000,
};

/* What is known about one host and port. Zero it first; its members are private. */
struct lingering {
    uint64_t mark_ms;
    uint64_t from_ms; /* Connections that became idle before this time do not linger. */
};

/* Returns whether an idle connection may stay open. */
bool linger_keeps(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Returns whether an idle connection may carry a request. */
bool linger_allows(const struct lingering *linger, uint64_t since_ms, uint64_t now_ms);

/* Notes that an idle connection was still open at `seen_ms`. */
void linger_note_open(struct lingering *linger, uint64_t since_ms, uint64_t seen_ms);
/* Notes that the host has closed an idle connection. */
void linger_note_closed(struct lingering *linger, uint64_t since_ms, uint64_t now_ms);
/* Notes a failure of the host. The connections that are idle now are not kept beyond their
 * keep-alive time, because they may lead to a server (such as a Kubernetes pod) that has failed. */
void linger_note_failure(struct lingering *linger, uint64_t now_ms);
/* Switches lingering off for LINGER_PAUSE_MS: connections then close at their keep-alive time. Call
 * it when a lingering connection has lost a request, or has kept the server from accepting a new
 * connection. */
void linger_pause(struct lingering *linger, uint64_t now_ms);

#endif
