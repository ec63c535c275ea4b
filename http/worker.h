/* worker.h - one HTTP thread: what its files share.
 *
 *     threads.c         starts the threads, and is the loop's end of their queues
 *     worker.c          runs h2o's loop: connections begin and end, answers are sent
 *     worker_http1.c    what HTTP/1.1 needs beyond h2o
 *     worker_http2.c    the same for HTTP/2
 *     worker_limits.c   time-outs and memory
 *
 * Only worker.c and the two protocols include h2o's headers. They rely on the inside of
 * h2o 2.2, and each says where.
 * Thread: the worker's, unless a member says otherwise. */
#ifndef POSTOFFICE_HTTP_WORKER_H
#define POSTOFFICE_HTTP_WORKER_H

#include "http/threads.h"

struct st_h2o_accept_ctx_t;
struct st_h2o_http2_conn_t;
struct st_h2o_req_t;
struct st_h2o_socket_t;
struct connection;
struct generator;

/* Connections are looked at so often: it is the grain of every time-out. */
enum { SWEEP_MS = 100 };

#define FAULT_BODY "The body is larger than this node takes (--max-body-bytes)."
#define FAULT_HEAD "The header is larger than 408 KiB."

/* All threads and the loop use this. */
struct worker_common {
    struct threads_options options;
    struct queue arrivals; /* Exchanges for the loop. */
    uv_async_t arrived;
    atomic_uint running; /* Threads that have not ended. */
    atomic_uint connection_count;
    atomic_size_t input_bytes; /* As of the last sweeps. */
    atomic_size_t answer_bytes;
    atomic_bool ending;
    _Atomic uint64_t deadline_ms; /* Of the close; 0: the server is open. */
};

struct worker {
    /* The loop uses these, too. */
    struct worker_common *common;
    pthread_t thread;
    int wake_fd;
    struct queue accepted; /* Connections from the loop. */
    struct queue answers;  /* Exchanges from the loop. */
    atomic_uint connection_count;
    struct outbox outbox; /* Only the loop uses it. */

    LIST_HEAD(, connection) connections;
    struct queue_items
        arrivals;       /* They go to the loop at the end of the turn. */
    size_t input_bytes; /* Its part of the common sums. */
    size_t answer_bytes;
    size_t sent_bytes;   /* Of large answers, since the last sweep. */
    uint64_t crowded_ms; /* When much memory was last in use; 0: long ago. */
};

/* An exchange with what only its thread sees. The texts of the request follow it. */
struct transfer {
    struct connection *connection;
    LIST_ENTRY(transfer) link;
    struct st_h2o_req_t *request; /* NULL: h2o is done with it. */
    struct generator *generator;
    bool away;  /* The loop has the exchange. */
    bool begun; /* h2o has the header of the answer. */
    bool is_head;
    bool persists; /* The client wants to keep an HTTP/1.1 connection. */
    size_t bytes;  /* Of this allocation. */
    size_t sent;   /* Of the content. */
    uint64_t
        since_ms; /* A sweep first saw the content waiting then; 0: none did. */
    struct exchange exchange;
};

/* What has arrived of requests that are not whole. */
struct input {
    bool arriving;
    bool reads; /* h2o takes what comes next. */
    size_t bytes;
    size_t capacity; /* The memory of all input. */
};

struct protocol {
    void (*accept)(struct connection *connection,
                   struct st_h2o_accept_ctx_t *context);
    /* Returns the transfer for a request that h2o has read or that is refused. */
    struct transfer *(*read)(struct connection *connection,
                             struct st_h2o_req_t *request);
    /* Is called before h2o gets the header of an answer. */
    void (*answer)(struct transfer *transfer, bool persists);
    /* Is called when h2o is done with a request; may be NULL. */
    void (*release)(struct connection *connection);
    /* Breaks off an answer while none of it is waiting. May free the transfer. */
    void (*cut)(struct transfer *transfer);
    struct input (*measure)(struct connection *connection);
    /* Refuses what is arriving. Returns false if the client cannot be told. */
    bool (*refuse)(struct connection *connection, int status,
                   const char *fault);
    /* Begins to end a connection that is idle. */
    void (*end)(struct connection *connection);
};

extern const struct protocol protocol_http1, protocol_http2;

struct connection {
    struct queue_item item;
    struct worker *worker;
    LIST_ENTRY(connection) link;
    int fd;
    struct ssl_ctx_st *tls; /* A share, since h2o takes none; NULL: plain. */
    bool spare;
    struct st_h2o_socket_t *socket; /* NULL: closed. */
    const struct protocol
        *protocol; /* NULL: closed, or TLS is being agreed on. */
    LIST_HEAD(, transfer) transfers;
    struct transfer *arriving; /* Only its head has come (HTTP/1.1). */
    uint32_t unanswered;       /* Exchanges that the loop has. */
    bool ended;                /* The client has ended TLS. */
    bool closing; /* h2o closes it. If a sweep still finds it, it is cut. */
    bool leaving; /* The client was told to go (HTTP/2). */
    bool is_cut;
    int drain_fd;            /* A second descriptor of the socket; -1: none. */
    uint64_t drain_until_ms; /* 0: it is not being drained. */

    uint64_t steps; /* Requests so far. */
    /* As the last sweep saw it. */
    enum activity activity;
    uint64_t since_ms;
    uint64_t steps_seen;
    size_t progress_bytes; /* So much of a request had come at this time: */
    uint64_t progress_ms;

    union {
        struct {
            struct st_h2o_req_t *request; /* h2o uses one for all. */
            size_t seen;                  /* Of a head that has not ended. */
        } http1;
        struct {
            ssize_t (*read_frame)(struct st_h2o_http2_conn_t *conn,
                                  const uint8_t *bytes, size_t length,
                                  const char **ret_fault);
            size_t dropped; /* Bytes of refused bodies. */
            bool greeted;   /* The preface has come. */
        } http2;
    };
};

/* worker.c */
void *worker_run(void *worker);

/* worker_limits.c */
/* Has h2o find the connection broken, whatever it is waiting for. */
void connection_cut(struct connection *connection);
/* Returns whether another sweep is needed. */
bool worker_sweep(struct worker *worker);

/* Makes a transfer with `room` bytes behind it. */
static inline struct transfer *transfer_new(size_t room)
{
    struct transfer *transfer = memory_new(sizeof *transfer + room);
    memset(transfer, 0, offsetof(struct transfer, exchange.headers));
    transfer->bytes = sizeof *transfer + room;
    return transfer;
}

#endif
