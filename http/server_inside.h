/* server_inside.h - what the files of the server share on the loop.
 *
 *     listeners.h --> threads.h --> client.h --+
 *                                              +--> park.h --> dispatch.c --> resource
 *     another node ---------> forwarded.c -----+                                 |
 *                                                           backend <-- ticket --+
 *
 * Each of them calls request.h, which calls none of them.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_SERVER_INSIDE_H
#define POSTOFFICE_HTTP_SERVER_INSIDE_H

#include "base/list.h"
#include "base/log_throttle.h"
#include "http/events.h"
#include "http/listeners.h"
#include "http/park.h"
#include "http/request.h"
#include "http/threads.h"
#include "http/ticket.h"
#include "http/traffic.h"

enum {
    /* Connections and requests beyond the bounds of clients that are read all the same:
     * probes and metrics are answered there, others are told to come back. */
    SPARE_CONNECTIONS = 32,
    SPARE_REQUESTS = 1024,
    /* Requests that other nodes have sent on, under way at once. */
    FORWARDED_MAX = 4096,
};

#define PROBLEM_TYPE "application/problem+json"

enum server_state { SERVER_OPEN, SERVER_CLOSING, SERVER_FINISHING };

LIST_HEAD(request_list, request);

struct http_server {
    uv_loop_t *loop;
    struct http_options options; /* `listen` is not kept. */
    struct body_limits limits;
    struct backend backend;
    const struct route *routes;
    enum server_state state;

    struct ssl_ctx_st *tls; /* NULL: none. */
    struct listeners listeners;
    uint16_t *ports;              /* By the addresses of the options. */
    struct http_threads *threads; /* NULL once they have ended. */
    uint64_t refused_count;       /* Clients that found no room. */
    uint64_t refused_logged;      /* Of them, in the log. */
    uint64_t refused_logged_ms;
    uint32_t jobs; /* On libuv's threads. */

    struct request_list requests; /* Of clients, under way. */
    struct request_list answered; /* They are freed at the end of the turn. */
    uint32_t request_count;       /* In both. */
    uint32_t requests_max;
    struct request_list forwarded; /* Requests that other nodes sent on. */
    uint32_t forwarded_count;
    struct ticket_table tickets;
    struct park park;
    struct events events;
    struct traffic traffic;
    struct log_throttle ignored_fields;
    struct encoder scratch;
    struct gzip *gzip;    /* For small answers; NULL until there is one. */
    size_t packing_bytes; /* Of large answers (compression.h). */
    uint64_t id_seed;
    uint64_t id_count;

    uv_timer_t tick;
    uint64_t close_deadline_ms;
    void (*done)(void *context);
    void *done_context;
};

/* dispatch.c */
/* Finds the route and has the request answered. */
void dispatch(struct request *request);
/* One that has waited for a leader: what was checked is not checked again. */
void dispatch_again(struct request *request);

/* request.c, for the sources of requests */
/* Sets what follows from the method, the target and the fields, which must be there. */
void request_begin(struct request *request, struct slice method,
                   struct slice target);
/* Voids its ticket, if it has one. */
void request_end_wait(struct request *request);
/* Ends its wait, and calls `finish` if the result is good. Otherwise returns false, with
 * the code that the request is to be answered for. */
bool request_finish_with(struct request *request,
                         struct backend_result *result);
/* Answers a request that waits, since nobody is going to. */
void request_give_up(struct request *request);
void request_close(struct request *request);

/* answer.c */
/* Logs and counts it. Status 0: its client has gone. */
void request_answered(struct request *request, int status);

#endif
