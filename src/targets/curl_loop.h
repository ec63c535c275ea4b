/* curl_loop.h - runs libcurl's transfers on libuv's loop.
 *
 * Connections are reused: a socket stays registered with the loop until it is closed, so that the
 * next request on it costs no system call for that. A connection is closed when it has been idle
 * for longer than its last transfer allows.
 * Thread: the loop. */
#ifndef POSTOFFICE_TARGETS_CURL_LOOP_H
#define POSTOFFICE_TARGETS_CURL_LOOP_H

#include "base/list.h"

#include <curl/curl.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <uv.h>

struct curl_loop;

/* One request. Its handle may be reused for others. */
struct curl_transfer {
    CURL *easy;
    /* Returns whether a connection to this address may be made. */
    bool (*allows)(struct curl_transfer *transfer, const struct sockaddr *address);
    /* How long the connection may be idle after the transfer. */
    uint32_t idle_ms_max;

    /* Private. */
    struct curl_loop *loop;
    TAILQ_ENTRY(curl_transfer) waiting_link;
    bool is_waiting; /* To start. */
    LIST_ENTRY(curl_transfer) refused_link;
    bool is_refused; /* An address refused the connection. */
    LIST_HEAD(, curl_socket) connecting;
};

/* finished() is called once for each transfer, unless it was removed before. It must call
 * curl_loop_remove(). */
struct curl_loop *curl_loop_new(uv_loop_t *uv, long connections_max,
                                void (*finished)(void *context, CURL *easy, CURLcode code),
                                void *context);

/* Prepares a new handle for this loop, and sets its CURLOPT_PRIVATE to the transfer. `easy` and
 * `allows` must be set, the rest zeroed. The transfer must live as long as its handle. */
void curl_loop_prepare(struct curl_loop *loop, struct curl_transfer *transfer);
/* Starts the transfer in the next turn of the loop, or later if there are many. */
void curl_loop_add(struct curl_transfer *transfer);
void curl_loop_remove(struct curl_transfer *transfer);
/* Removes a transfer that has ended with CURLOPT_CONNECT_ONLY. Returns its connected socket, which
 * the caller closes; -1: there is none. */
int curl_loop_take_socket(struct curl_transfer *transfer);
/* Calls finished() for a transfer that was removed, because its request has ended in another
 * way. */
void curl_loop_finish(const struct curl_transfer *transfer, CURLcode code);

/* Closes all connections and frees the loop, then calls closed(). All transfers must have been
 * removed. Must not be called from a callback of this module. */
void curl_loop_close(struct curl_loop *loop, void (*closed)(void *context), void *context);

#endif
