/* The sweep looks at a thread's connections ten times a second. It ends those that take too long
 * (timeouts.h) or too much memory, and all when the server closes. It never frees one: h2o does
 * that when it next looks at the socket. */
#include "http/h2o/worker.h"

#include "base/clock.h"
#include "base/logger.h"

#include <malloc.h>
#include <sys/socket.h>

enum {
    /* These time-outs apply while most connections are taken. */
    SCARCE_IDLE_MS = 1000,
    SCARCE_GRACE_MS = 3000,
    /* Otherwise a request may be slow, as long as so many bytes arrive in each grace period. */
    PROGRESS_BYTES = 4096,
    /* The requests of all clients may take so much memory, or four times the largest body if that
     * is more. Beyond it large ones are refused. */
    INPUT_BYTES_MAX = 512 * 1024 * 1024,
    /* While answers take too much memory, large ones may wait so long. */
    ANSWER_MS = 1000,
    /* After so much memory was in use, free memory is returned to the system once the load has been
     * low for a while. */
    PEAK_BYTES = 64 * 1024 * 1024,
    TRIM_DELAY_MS = 1000,
    /* The loop answers its remaining requests at the deadline. Those answers get this long to
     * leave. */
    FLUSH_MS = 2 * SWEEP_MS,
};

struct sweep {
    uint64_t now_ms;
    struct timeouts timeouts;
    bool scarce;
    bool closes;
    bool over;
    /* Connections that hold so much are closed; SIZE_MAX: there is enough memory. */
    size_t input_share;
    size_t answer_share;
    size_t excess_bytes; /* So much input has to go. */
    size_t input_bytes;  /* The sweep has counted so much input so far. */
    size_t answer_bytes;
};

void connection_cut(struct connection *connection)
{
    /* Connecting to no address resets a connection. */
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    connection->is_cut = true;
    if (!connection->unframed || connect(connection->fd, &nowhere, sizeof nowhere) != 0)
        shutdown(connection->fd, SHUT_RDWR);
}

/* ---- Answers ---- */

static void log_cut(struct connection *connection, size_t bytes, bool crowds, uint64_t now_ms)
{
    static const struct log_rate rate = {.lines = 10, .window_ms = 10000};
    uint64_t silenced;
    if (log_throttle_allows(&connection->worker->cut_lines, &rate, 1, now_ms, &silenced))
        LOG_INFO("http", "aborting an answer", FIELD_U64("bytes", bytes),
                 FIELD_TEXT("reason", crowds ? "Too many large answers are unread."
                                             : "The client did not read it in time."),
                 FIELD_U64("not_logged_before", silenced));
}

static bool is_overdue(const struct transfer *transfer, const struct sweep *sweep)
{
    size_t bytes = transfer->exchange.content.length * (transfer->exchange.is_far ? 4 : 1);
    return (transfer->exchange.abandoned && !transfer->is_reset) ||
           timeouts_expired(&sweep->timeouts, SENDING, transfer->since_ms, sweep->now_ms,
                            transfer->is_reset ? 0 : bytes);
}

/* Returns the size of the answers that wait for the client. */
static size_t measure_answers(struct connection *connection, const struct sweep *sweep)
{
    struct transfer *transfer;
    size_t bytes = 0;
    LIST_FOREACH(transfer, &connection->transfers, link)
    {
        if (transfer->away)
            continue;
        if (transfer->since_ms == 0)
            transfer->since_ms = sweep->now_ms;
        bytes += transfer->exchange.content.length + transfer->h2o_bytes + TRANSFER_BYTES;
    }
    return bytes;
}

/* Breaks off the answers that the client has had too long to read. Returns false if the socket
 * takes not even that. */
static bool cut_overdue_answers(struct connection *connection, struct sweep *sweep)
{
    struct transfer *transfer, *next;
    size_t bytes = measure_answers(connection, sweep);
    sweep->answer_bytes += bytes;
    LIST_FOREACH_SAFE(transfer, &connection->transfers, link, next)
    {
        if (transfer->away)
            continue;
        size_t length = transfer->exchange.content.length;
        bool crowds = bytes >= sweep->answer_share && !transfer->is_reset &&
                      sweep->now_ms - transfer->since_ms >= ANSWER_MS;
        if (!crowds && !is_overdue(transfer, sweep))
            continue;
        if (transfer->is_reset)
            return false;
        if (!transfer->exchange.abandoned)
            log_cut(connection, length, crowds, sweep->now_ms);
        transfer->is_reset = true;
        transfer->since_ms = sweep->now_ms;
        connection->protocol->cut(transfer);
    }
    return true;
}

/* ---- Requests that are arriving ---- */

struct input {
    struct connection *connection;
    struct sweep *sweep;
    bool waits;     /* A request is not complete. */
    bool receiving; /* It is the client's turn to send. */
    bool blocked;   /* A request waits for the turn of its body. */
    size_t bytes;
    size_t memory;
    bool untold; /* A request was to be refused, but its client cannot be told. */
};

/* Until the handler gets a request, its `data` is this. */
struct sighting {
    uint64_t since_ms; /* It has been the client's turn since then. */
    size_t bytes;
};

static void measure_arrival(const h2o_arrival_t *arrival, void *context)
{
    struct input *input = context;
    uint64_t now_ms = input->sweep->now_ms;
    struct sighting *seen = arrival->req->data;
    if (seen == NULL) {
        seen = arrival->req->data = h2o_mem_alloc_pool(&arrival->req->pool, sizeof *seen);
        *seen = (struct sighting){.since_ms = now_ms, .bytes = arrival->bytes};
    }
    if (arrival->is_blocked)
        seen->since_ms = now_ms;
    if (arrival->bytes != seen->bytes)
        input->connection->grown_ms = now_ms;
    seen->bytes = arrival->bytes;
    input->blocked |= arrival->is_blocked;
    input->waits = true;
    input->receiving |= !arrival->is_blocked;
    input->bytes += arrival->bytes;
    input->memory += arrival->memory;
}

static void refuse(struct input *input, const h2o_arrival_t *arrival, int status, const char *fault)
{
    input->untold |= input->connection->protocol->refuse(arrival->req, status, fault) != 0;
}

/* The streams of a connection share its rate. One that has just begun is not to blame. */
static void refuse_if_slow(const h2o_arrival_t *arrival, void *context)
{
    struct input *input = context;
    const struct sweep *sweep = input->sweep;
    const struct sighting *seen = arrival->req->data;
    if (sweep->now_ms - seen->since_ms >= sweep->timeouts.grace_ms)
        refuse(input, arrival, 408, "The request did not arrive fast enough.");
}

/* A body that has begun may have the turn that others wait for. */
static void refuse_if_in_the_way(const h2o_arrival_t *arrival, void *context)
{
    if (arrival->bytes > 0)
        refuse_if_slow(arrival, context);
}

static void refuse_if_in_excess(const h2o_arrival_t *arrival, void *context)
{
    struct input *input = context;
    size_t *excess = &input->sweep->excess_bytes;
    if (*excess == 0)
        return;
    *excess -= arrival->memory < *excess ? arrival->memory : *excess;
    refuse(input, arrival, 503, "Too many large requests at once.");
}

/* Notes since when the connection has had this activity. A new request restarts the time, even with
 * the same activity. */
static void observe(struct connection *connection, enum activity activity, uint64_t now_ms)
{
    if (activity == connection->activity && connection->steps == connection->steps_seen)
        return;
    connection->activity = activity;
    connection->steps_seen = connection->steps;
    connection->since_ms = connection->progress_ms = now_ms;
    connection->progress_bytes = 0;
}

/* Returns whether a slow request goes on steadily, while there is room for it. */
static bool is_steady(struct connection *connection, size_t bytes, const struct sweep *sweep)
{
    if (bytes >= connection->progress_bytes + PROGRESS_BYTES) {
        connection->progress_bytes = bytes;
        connection->progress_ms = sweep->now_ms;
    }
    return !sweep->scarce && sweep->now_ms - connection->progress_ms < sweep->timeouts.grace_ms;
}

/* Returns whether the connection must be cut. */
static bool must_close(struct connection *connection, struct sweep *sweep)
{
    const struct protocol *protocol = connection->protocol;
    if (connection->drain_until_ms != 0)
        return sweep->now_ms >= connection->drain_until_ms;
    if (protocol == NULL) /* The TLS handshake is still in progress. */
        return timeouts_expired(&sweep->timeouts, RECEIVING, connection->since_ms, sweep->now_ms,
                                0);
    h2o_conn_t *conn = connection_h2o(connection);
    if (conn == NULL || (protocol->is_closing != NULL && protocol->is_closing(conn)) ||
        !cut_overdue_answers(connection, sweep))
        return true;
    struct input input = {.connection = connection, .sweep = sweep};
    protocol->each_arrival(connection, measure_arrival, &input);
    bool busy = input.waits || !LIST_EMPTY(&connection->transfers);
    enum activity activity = input.receiving ? RECEIVING : busy ? WAITING : IDLE;
    const h2o_buffer_t *unread = connection->socket->input;
    /* HTTP/1.1 has its request there. */
    size_t memory = input.waits || unread->size == 0 ? input.memory : unread->capacity;
    size_t frames = protocol->frame_memory != NULL ? protocol->frame_memory(conn) : 0;
    if (frames >= sweep->input_share)
        return true;
    sweep->input_bytes += memory + frames + connection->held_bytes;
    observe(connection, activity, sweep->now_ms);
    bool late = timeouts_expired(&sweep->timeouts, activity, connection->since_ms, sweep->now_ms,
                                 input.bytes);
    if (activity == RECEIVING && !is_steady(connection, input.bytes, sweep) && late)
        protocol->each_arrival(connection, refuse_if_slow, &input);
    else if (input.memory >= sweep->input_share)
        protocol->each_arrival(connection, refuse_if_in_excess, &input);
    else if (input.blocked && sweep->now_ms - connection->grown_ms >= sweep->timeouts.grace_ms)
        protocol->each_arrival(connection, refuse_if_in_the_way, &input);
    if ((activity == IDLE && (late || sweep->closes)) || connection->leaving != STAYING)
        protocol->leave(connection, sweep->now_ms);
    return input.untold;
}

static size_t share_of(size_t total, size_t most, uint32_t connection_count)
{
    return total > most && connection_count > 0 ? total / connection_count : SIZE_MAX;
}

static struct sweep sweep_begin(const struct worker_common *common)
{
    const struct threads_options *options = &common->options;
    uint32_t count = common->connection_count;
    uint64_t deadline_ms = common->deadline_ms;
    size_t input_bytes = common->input_bytes;
    size_t input_max = options->body_bytes_max > INPUT_BYTES_MAX / 4 ? 4 * options->body_bytes_max
                                                                     : INPUT_BYTES_MAX;
    struct sweep sweep = {.now_ms = clock_ms(),
                          .timeouts = options->timeouts,
                          .closes = deadline_ms != 0,
                          .input_share = share_of(input_bytes, input_max, count),
                          .excess_bytes = input_bytes > input_max ? input_bytes - input_max : 0,
                          .answer_share =
                              share_of(common->answer_bytes, options->answers_bytes_max, count)};
    sweep.over = sweep.closes && sweep.now_ms >= deadline_ms + FLUSH_MS;
    /* When few connections or descriptors are left, idle and slow ones are closed sooner. */
    sweep.scarce = count > options->connections_max - options->connections_max / 8 ||
                   sweep.now_ms < common->spare_ms + SCARCE_IDLE_MS;
    if (!sweep.scarce)
        return sweep;
    if (sweep.timeouts.idle_ms > SCARCE_IDLE_MS)
        sweep.timeouts.idle_ms = SCARCE_IDLE_MS;
    if (sweep.timeouts.grace_ms > SCARCE_GRACE_MS)
        sweep.timeouts.grace_ms = SCARCE_GRACE_MS;
    return sweep;
}

/* The heap keeps freed memory (src/main.c). Returning it takes a hundredth of a second, so that
 * waits until the load is low. */
static void trim(struct worker *worker, uint64_t now_ms)
{
    size_t bytes = worker->common->input_bytes + worker->common->answer_bytes;
    if (bytes + worker->sent_bytes >= PEAK_BYTES)
        worker->peak_ms = now_ms;
    worker->sent_bytes = 0;
    if (worker->peak_ms == 0 || now_ms - worker->peak_ms < TRIM_DELAY_MS)
        return;
    worker->peak_ms = 0;
    malloc_trim(0);
}

/* Returns whether the input of all threads has just exceeded its limit. */
static bool sweep_once(struct worker *worker)
{
    struct worker_common *common = worker->common;
    struct sweep sweep = sweep_begin(common);
    struct connection *connection;
    LIST_FOREACH(connection, &worker->connections, link)
    if (connection->socket != NULL && !connection->is_cut &&
        (sweep.over || must_close(connection, &sweep)))
        connection_cut(connection);
    common->input_bytes += sweep.input_bytes - worker->input_bytes;
    common->answer_bytes += sweep.answer_bytes - worker->answer_bytes;
    worker->input_bytes = sweep.input_bytes;
    worker->answer_bytes = sweep.answer_bytes;
    trim(worker, sweep.now_ms);
    return sweep.input_share == SIZE_MAX && sweep_begin(common).input_share != SIZE_MAX;
}

bool worker_sweep(struct worker *worker)
{
    /* Input grows fast, so a second pass refuses the largest requests at once. */
    if (sweep_once(worker))
        sweep_once(worker);
    return !LIST_EMPTY(&worker->connections) || worker->peak_ms != 0;
}
