/* The sweep looks at a thread's connections ten times a second. It ends those that take too long
 * (timeouts.h) or too much memory, and all when the server closes. It never frees one: h2o does
 * that when it next looks at the socket. */
#include "http/worker.h"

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
    size_t input_bytes; /* The sweep has counted so much input so far. */
    size_t answer_bytes;
};

void connection_cut(struct connection *connection)
{
    connection->is_cut = true;
    shutdown(connection->fd, SHUT_RDWR);
}

/* Returns whether the client has had too long to read an answer. */
static bool has_overdue_answer(struct connection *connection, struct sweep *sweep)
{
    struct transfer *transfer;
    size_t bytes = 0;
    bool late = false, waited = false;
    LIST_FOREACH(transfer, &connection->transfers, link)
    {
        sweep->input_bytes += transfer->bytes;
        if (transfer->away)
            continue;
        size_t length = transfer->exchange.content.length;
        if (transfer->since_ms == 0)
            transfer->since_ms = sweep->now_ms;
        bytes += length;
        waited |= sweep->now_ms - transfer->since_ms >= ANSWER_MS;
        late |=
            transfer->exchange.abandoned ||
            timeouts_expired(&sweep->timeouts, SENDING, transfer->since_ms, sweep->now_ms, length);
    }
    sweep->answer_bytes += bytes;
    if (late || !waited || bytes < sweep->answer_share)
        return late;
    LOG_INFO("http", "connection cut", FIELD_U64("bytes", bytes),
             FIELD_TEXT("reason", "Too many large answers are unread."));
    return true;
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
    if (connection->closing)
        return true;
    if (protocol == NULL) /* The TLS handshake is still in progress. */
        return timeouts_expired(&sweep->timeouts, RECEIVING, connection->since_ms, sweep->now_ms,
                                0);
    if (has_overdue_answer(connection, sweep))
        return true;
    struct input input = protocol->measure(connection);
    bool busy = !LIST_EMPTY(&connection->transfers);
    enum activity activity = input.arriving ? RECEIVING : busy ? WAITING : IDLE;
    sweep->input_bytes += input.capacity;
    observe(connection, activity, sweep->now_ms);
    bool late = timeouts_expired(&sweep->timeouts, activity, connection->since_ms, sweep->now_ms,
                                 input.bytes);
    if (connection->ended && input.reads)
        return true;
    if (activity == RECEIVING && !is_steady(connection, input.bytes, sweep) && late)
        return !protocol->refuse(connection, 408, "The request did not arrive fast enough.");
    if (activity == RECEIVING && input.capacity >= sweep->input_share)
        return !protocol->refuse(connection, 503, "Too many large requests at once.");
    if (activity == IDLE && (late || sweep->closes || connection->leaving))
        protocol->end(connection);
    return false;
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
    size_t input_max = options->body_bytes_max > INPUT_BYTES_MAX / 4 ? 4 * options->body_bytes_max
                                                                     : INPUT_BYTES_MAX;
    struct sweep sweep = {.now_ms = clock_ms(),
                          .timeouts = options->timeouts,
                          .closes = deadline_ms != 0,
                          .input_share = share_of(common->input_bytes, input_max, count),
                          .answer_share =
                              share_of(common->answer_bytes, options->answers_bytes_max, count)};
    sweep.over = sweep.closes && sweep.now_ms >= deadline_ms + FLUSH_MS;
    /* When few connections are left, idle and slow ones are closed sooner. */
    sweep.scarce = count > options->connections_max - options->connections_max / 8;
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
