/* server_internal.h - what the files of the server share on the loop.
 *
 *     listeners.h --> threads.h --> client.h --+
 *                                              +--> park.h --> dispatch.c --> resource
 *     another node ---------> forwarded.c -----+                                 |
 *                                                           backend <-- ticket --+
 *
 * All these modules call request.h, which calls none of them.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_SERVER_INTERNAL_H
#define POSTOFFICE_HTTP_SERVER_INTERNAL_H

#include "base/list.h"
#include "base/log_throttle.h"
#include "http/h2o/listeners.h"
#include "http/h2o/threads.h"
#include "http/server/events.h"
#include "http/server/inbox_door.h"
#include "http/server/park.h"
#include "http/server/producers.h"
#include "http/server/request.h"
#include "http/server/ticket.h"
#include "http/server/traffic.h"

enum {
    /* Extra requests that are accepted beyond `requests_max`, so that health probes and requests
     * for metrics are still answered. */
    SPARE_REQUESTS = 1024,
    /* The most forwarded requests in progress. */
    FORWARDED_MAX = 4096,
};

#define PROBLEM_TYPE "application/problem+json"

enum server_state { SERVER_OPEN, SERVER_CLOSING, SERVER_FINISHING };

LIST_HEAD(request_list, request);

struct http_server {
    uv_loop_t *loop;
    struct http_options options; /* The server's options, with `listen` set to NULL. */
    struct body_limits limits;
    struct backend backend;
    enum server_state state;

    struct ssl_ctx_st *tls; /* The TLS context; NULL: the server uses no TLS. */
    atomic_bool ending;     /* The server is ending. TLS handshakes read this on their threads. */
    struct listeners listeners;
    uint16_t *ports;              /* One port for each address in the options. */
    struct http_threads *threads; /* The HTTP threads; NULL once they have ended. */
    uint64_t refused_count;       /* Clients that were refused because the node was full. */
    uint64_t refused_logged;      /* The value of `refused_count` when refusals were last logged. */
    uint64_t refused_logged_ms;
    uint32_t jobs;          /* The number of jobs that are running on libuv's threads. */
    size_t inflating_bytes; /* The memory for links' request bodies that are being decompressed. */

    struct request_list requests; /* The clients' requests in progress. */
    struct request_list answered; /* Answered requests, to be freed at the end of the turn. */
    uint32_t request_count;       /* The length of `requests` plus that of `answered`. */
    uint32_t requests_max;
    struct request_list forwarded; /* The requests that other nodes have forwarded. */
    uint32_t forwarded_count;
    struct ticket_table tickets;
    struct park park;
    struct inbox_door door;
    struct events events;
    struct traffic traffic;
    struct producers producers;
    struct encoder scratch;
    struct gzip *gzip;        /* The compressor for small answers; NULL until the first one. */
    size_t compressing_bytes; /* The bytes of the large answers that are being compressed. */
    /* When the last backup completed, by the wall clock; 0: none since the start. */
    uint64_t backup_completed_s;
    uint64_t id_seed;
    uint64_t id_count;

    uv_timer_t tick;
    uint64_t close_deadline_ms;
    void (*done)(void *context);
    void *done_context;
};

/* ---- Routing and checking requests (dispatch.c) ---- */

/* Finds the route, checks the request and calls its handler. */
void dispatch(struct request *request);
/* Calls the handler, or forwards the request, once it has passed the checks. */
void dispatch_admitted(struct request *request);
/* Calls the handler again for a request that has waited for a leader. The checks of dispatch() are
 * not repeated. */
void dispatch_again(struct request *request);
/* Runs the checks of dispatch() again for a request that has passed them before. The checks begin
 * once this node has caught up with the leader. */
void dispatch_readmit(struct request *request);

/* ---- Beginning and ending requests, for client.c and forwarded.c (request.c) ---- */

/* Sets the members of the request that follow from its method, target and header fields. The caller
 * has set the fields. */
void request_begin(struct request *request, struct slice method, struct slice target);
/* Ends the request's wait for the backend: its ticket, if it has one, becomes invalid. */
void request_end_wait(struct request *request);
/* Ends the request's wait for the backend. If the result is a success, calls the request's
 * finish(). Otherwise returns false, and the caller answers with the result's code. */
bool request_finish_with(struct request *request, struct backend_result *result);
/* Answers a waiting request with an error, because the node stops before its result can come. */
void request_give_up(struct request *request);
/* If the client left before its request was carried out, answers 503 and returns true. Such a
 * client will send the request again. */
bool request_drop_if_left(struct request *request);
void request_close(struct request *request);

/* ---- Logging and inspecting answers (answer.c) ---- */

/* Logs and counts the request. `is_gone` says that its client has left, and does not get this
 * status. */
void request_answered(struct request *request, int status, bool is_gone);

/* Returns whether `body` is the answer to a batch (NDJSON) and contains the text `json`. Use it to
 * find failed lines, because the status of a batch is 200 even if lines have failed. Text from a
 * client cannot match by accident, because its quotes are escaped. */
bool answer_has_in_line(const char *type, struct slice body, const char *json);

#endif
