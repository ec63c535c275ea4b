/* worker.h - one HTTP thread: what its files share.
 *
 *     threads.c         starts the threads, and is the loop's end of their queues
 *     worker.c          runs h2o's loop: connections begin and end, answers are sent
 *     worker_http1.c    what HTTP/1.1 needs beyond h2o
 *     worker_http2.c    the same for HTTP/2
 *     worker_limits.c   time-outs and memory
 *
 * Only worker.c and the two protocols include h2o's headers. They rely on the inside of h2o 2.2,
 * and each says where.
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

/* Connections are checked this often, which is the resolution of every time-out. */
enum { SWEEP_MS = 100 };

#define FAULT_BODY "The body is larger than this node takes (--max-body-bytes)."
#define FAULT_HEAD "The header is larger than 408 KiB."

/* All threads and the loop use this. */
struct worker_common {
    struct threads_options options;
    struct queue arrivals; /* It holds exchanges for the loop. */
    uv_async_t arrived;
    atomic_uint running; /* So many threads have not ended. */
    atomic_uint connection_count;
    atomic_size_t input_bytes; /* The last sweeps have counted these bytes. */
    atomic_size_t answer_bytes;
    atomic_bool ending;
    _Atomic uint64_t deadline_ms; /* The server must be closed by then; 0: it is open. */
};

struct worker {
    /* The loop uses these, too. */
    struct worker_common *common;
    pthread_t thread;
    int wake_fd;
    struct queue accepted; /* It holds connections from the loop. */
    struct queue answers;  /* It holds exchanges from the loop. */
    atomic_uint connection_count;
    struct outbox outbox; /* Only the loop uses it. */

    LIST_HEAD(, connection) connections;
    struct queue_items arrivals; /* They go to the loop at the end of the turn. */
    size_t input_bytes;          /* This is the thread's part of the common sums. */
    size_t answer_bytes;
    size_t sent_bytes; /* So many bytes of large answers were sent since the last sweep. */
    uint64_t peak_ms;  /* Much memory was last in use then; 0: that is long ago. */
};

/* A transfer is an exchange with the state that only its thread sees. The request's texts follow it
 * in memory. */
struct transfer {
    struct connection *connection;
    LIST_ENTRY(transfer) link;
    struct st_h2o_req_t *request; /* NULL: h2o is done with it. */
    struct generator *generator;
    bool away;  /* The loop has the exchange. */
    bool begun; /* h2o has the header of the answer. */
    bool is_head;
    bool persists;     /* The client wants to keep an HTTP/1.1 connection. */
    size_t bytes;      /* This allocation has so many bytes. */
    size_t sent;       /* So many bytes of the content were sent. */
    uint64_t since_ms; /* A sweep first saw the content waiting then; 0: none did. */
    struct exchange exchange;
};

/* This describes the incomplete requests of a connection. */
struct input {
    bool arriving;
    bool reads; /* h2o reads what arrives next. */
    size_t bytes;
    size_t capacity; /* All input takes so much memory. */
};

struct protocol {
    void (*accept)(struct connection *connection, struct st_h2o_accept_ctx_t *context);
    /* Returns the transfer for a request that h2o has read or that is refused. */
    struct transfer *(*read)(struct connection *connection, struct st_h2o_req_t *request);
    /* It is called before h2o gets the header of an answer. */
    void (*answer)(struct transfer *transfer, bool persists);
    /* It is called when h2o is done with a request, and may be NULL. */
    void (*release)(struct connection *connection);
    /* Breaks off an answer while none of it is waiting. May free the transfer. */
    void (*cut)(struct transfer *transfer);
    struct input (*measure)(struct connection *connection);
    /* Refuses what is arriving. Returns false if the client cannot be told. */
    bool (*refuse)(struct connection *connection, int status, const char *fault);
    /* Begins to end a connection that is idle. */
    void (*end)(struct connection *connection);
};

extern const struct protocol protocol_http1, protocol_http2;

struct connection {
    struct queue_item item;
    struct worker *worker;
    LIST_ENTRY(connection) link;
    int fd;
    /* It holds a reference, because h2o takes none; NULL: the connection is plain. */
    struct ssl_ctx_st *tls;
    bool spare;
    struct st_h2o_socket_t *socket;  /* NULL: closed. */
    const struct protocol *protocol; /* NULL: the connection is closed, or in the TLS handshake. */
    LIST_HEAD(, transfer) transfers;
    struct transfer *arriving; /* Only its head has come (HTTP/1.1). */
    uint32_t unanswered;       /* The loop has so many of its exchanges. */
    bool ended;                /* The client has ended TLS. */
    bool closing;              /* h2o closes it. If a sweep still finds it, it is cut. */
    bool leaving;              /* The client was sent GOAWAY (HTTP/2). */
    bool is_cut;
    int drain_fd;            /* It is a second descriptor of the socket, or -1. */
    uint64_t drain_until_ms; /* 0: it is not being drained. */

    uint64_t steps; /* It counts the requests so far. */
    /* The last sweep saw this activity. */
    enum activity activity;
    uint64_t since_ms;
    uint64_t steps_seen;
    size_t progress_bytes; /* These two say how much of a request had arrived, and when. */
    uint64_t progress_ms;

    union {
        struct {
            struct st_h2o_req_t *request; /* h2o reuses one request for the whole connection. */
            size_t seen;                  /* So many bytes of an incomplete head were searched. */
        } http1;
        struct {
            ssize_t (*read_frame)(struct st_h2o_http2_conn_t *conn, const uint8_t *bytes,
                                  size_t length, const char **ret_fault);
            size_t dropped; /* So many bytes of refused bodies were dropped. */
            bool greeted;   /* The preface has come. */
        } http2;
    };
};

/* worker.c */
void *worker_run(void *worker);

/* worker_limits.c */
/* Makes h2o find the connection broken, whatever it waits for. */
void connection_cut(struct connection *connection);
/* Returns whether another sweep is needed. */
bool worker_sweep(struct worker *worker);

/* Allocates a transfer with `room` bytes after it. */
static inline struct transfer *transfer_new(size_t room)
{
    struct transfer *transfer = memory_new(sizeof *transfer + room);
    memset(transfer, 0, offsetof(struct transfer, exchange.headers));
    transfer->bytes = sizeof *transfer + room;
    return transfer;
}

#endif
