/* Writes frames to an open channel.
 *
 * Without TLS a frame is written from the memory where it lies. With TLS frames wait unencrypted,
 * and a few records are encrypted whenever the socket can take them. So the queue is not copied,
 * and a large entry does not block the loop.
 *
 * Calls and answers are many and small, so those of one turn of the loop share a write. */
#include "base/memory.h"
#include "raft/net/transport_internal.h"

#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>

enum {
    /* Bytes that are encrypted and written at once. */
    TLS_CHUNK_BYTES = 4 * SECURE_RECORD,
    /* Such writes per turn of the loop; they take less than a millisecond. */
    TLS_WRITES_MAX = 16,
    /* So many bytes do not wait for the end of the turn. */
    GATHERED_BYTES = 64 * 1024,
    PIECES_MAX = 1 + BOUND_APPEND_ENTRIES,
};

/* A queued frame, with references to its buffers. */
struct outgoing {
    uv_write_t request;
    struct channel *channel;
    size_t bytes;
    struct outgoing *next; /* In the queue, or in the same write. */
    uv_buf_t *pieces;
    unsigned pieces_count;
    unsigned piece; /* The first that is not fully encrypted. */
    unsigned references_count;
    struct buffer *references[];
    /* The pieces, the header and the fields follow them. */
};

static void free_outgoing(struct outgoing *outgoing)
{
    for (unsigned i = 0; i < outgoing->references_count; i++)
        buffer_unref(outgoing->references[i]);
    free(outgoing);
}

/* --- The pieces of a frame --- */

/* Entries that arrived together share one buffer. */
static void refer(struct outgoing *outgoing, struct buffer *buffer)
{
    unsigned count = outgoing->references_count;
    if (buffer == NULL || (count > 0 && outgoing->references[count - 1] == buffer))
        return;
    outgoing->references[outgoing->references_count++] = buffer_ref(buffer);
}

static unsigned add_piece(uv_buf_t *pieces, unsigned count, struct slice bytes)
{
    if (bytes.length == 0)
        return count;
    pieces[count] = uv_buf_init((char *)(uintptr_t)bytes.data, (unsigned)bytes.length);
    return count + 1;
}

/* Lists the frame's pieces in memory, starting with its head. */
static unsigned list_pieces(struct outgoing *outgoing, const struct frame *frame,
                            const struct frame_size *size, uint8_t *head, uv_buf_t *pieces)
{
    unsigned count = add_piece(pieces, 0, slice_of(head, size->head));
    if (frame->type != FRAME_APPEND_ENTRIES) {
        refer(outgoing, frame->buffer);
        return add_piece(pieces, count, frame->payload);
    }
    for (unsigned i = 0; i < frame->message.append_entries.n_entries; i++) {
        refer(outgoing, frame->entries[i].buffer);
        count = add_piece(pieces, count, frame->entries[i].payload);
    }
    return count;
}

/* --- Without TLS --- */

static void on_written(uv_write_t *request, int status)
{
    struct outgoing *outgoing = (struct outgoing *)(void *)request;
    struct channel *channel = outgoing->channel;
    for (struct outgoing *next; outgoing != NULL; outgoing = next) {
        next = outgoing->next;
        channel->queued_bytes -= outgoing->bytes;
        free_outgoing(outgoing);
    }
    if (status < 0)
        channel_broken(channel, status);
}

/* Drops the first bytes of the pieces; returns how many pieces are left. */
static unsigned skip_bytes(uv_buf_t *pieces, unsigned count, size_t bytes)
{
    unsigned first = 0;
    while (first < count && bytes >= pieces[first].len)
        bytes -= pieces[first++].len;
    if (first < count) {
        pieces[first].base += bytes;
        pieces[first].len -= bytes;
    }
    memmove(pieces, pieces + first, (count - first) * sizeof *pieces);
    return count - first;
}

/* The kernel usually takes everything at once. Then libuv need not watch the socket, which saves an
 * epoll_ctl() and a turn of the loop per frame. */
static int write_pieces(struct outgoing *outgoing, uv_buf_t *pieces, unsigned count)
{
    uv_stream_t *stream = (uv_stream_t *)&outgoing->channel->tcp;
    int taken = uv_try_write(stream, pieces, count);
    if (taken == UV_EAGAIN)
        taken = 0;
    if (taken < 0)
        return taken;
    count = skip_bytes(pieces, count, (size_t)taken);
    if (count > 0)
        return uv_write(&outgoing->request, stream, pieces, count, on_written);
    on_written(&outgoing->request, 0);
    return 0;
}

/* Writes the first frames of the queue, as many as one write takes. */
static void write_plain(struct write_queue *queue)
{
    uv_buf_t pieces[PIECES_MAX];
    unsigned count = 0;
    struct outgoing *first = queue->first;
    struct outgoing *last;
    do {
        last = queue->first;
        memcpy(pieces + count, last->pieces, last->pieces_count * sizeof *pieces);
        count += last->pieces_count;
        queue->first = last->next;
    } while (queue->first != NULL && count + queue->first->pieces_count <= PIECES_MAX);
    last->next = NULL;
    int rc = write_pieces(first, pieces, count);
    /* The frames are lost, as if the connection had broken just afterwards. */
    if (rc != 0)
        on_written(&first->request, rc);
}

/* --- With TLS --- */

static void drop_first(struct channel *channel)
{
    struct outgoing *first = channel->queue.first;
    channel->queue.first = first->next;
    free_outgoing(first);
}

static void advance(struct outgoing *outgoing, size_t bytes)
{
    uv_buf_t *piece = &outgoing->pieces[outgoing->piece];
    piece->base += bytes;
    piece->len -= bytes;
    if (piece->len == 0)
        outgoing->piece++;
}

/* Returns the next plaintext, at most a record: in place if one piece fills it, else gathered in
 * `room`. */
static struct slice take_record(struct channel *channel, uint8_t room[SECURE_RECORD])
{
    struct outgoing *first;
    size_t length = 0;
    while (length < SECURE_RECORD && (first = channel->queue.first) != NULL) {
        if (first->piece == first->pieces_count) {
            drop_first(channel);
            continue;
        }
        const uv_buf_t piece = first->pieces[first->piece];
        size_t some = SECURE_RECORD - length;
        some = piece.len < some ? piece.len : some;
        advance(first, some);
        if (some == SECURE_RECORD)
            return slice_of(piece.base, some);
        memcpy(room + length, piece.base, some);
        length += some;
    }
    return slice_of(room, length);
}

/* Returns how many plaintext bytes it has encrypted, or libuv's code. */
static ssize_t encrypt_some(struct channel *channel)
{
    uint8_t room[SECURE_RECORD];
    struct slice record;
    size_t sum = 0;
    while (sum < TLS_CHUNK_BYTES && (record = take_record(channel, room)).length > 0) {
        struct error error = {0};
        if (secure_write(channel->secure, record, &error) != 0)
            return UV_EPROTO;
        sum += record.length;
    }
    return (ssize_t)sum;
}

static int write_encrypted(struct channel *channel);

static void on_encrypted_written(uv_write_t *request, int status)
{
    struct channel *channel = request->data;
    channel->queued_bytes -= channel->queue.writing_bytes;
    channel->queue.writing_bytes = 0;
    if (status == 0 && channel->state == CHANNEL_OPEN)
        status = write_encrypted(channel);
    if (status < 0)
        channel_broken(channel, status);
}

static int write_encrypted(struct channel *channel)
{
    uv_stream_t *stream = (uv_stream_t *)&channel->tcp;
    for (unsigned i = 1; channel->queue.writing_bytes == 0; i++) {
        ssize_t result = encrypt_some(channel);
        if (result <= 0)
            return (int)result;
        size_t plain = (size_t)result;
        struct slice encrypted = secure_output(channel->secure);
        uv_buf_t piece = uv_buf_init((char *)(uintptr_t)encrypted.data, (unsigned)encrypted.length);
        int taken = i < TLS_WRITES_MAX ? uv_try_write(stream, &piece, 1) : 0;
        if (taken < 0 && taken != UV_EAGAIN)
            return taken;
        if (skip_bytes(&piece, 1, taken > 0 ? (size_t)taken : 0) == 0) {
            channel->queued_bytes -= plain;
            continue;
        }
        channel->queue.writing_bytes = plain;
        channel->queue.request.data = channel;
        return uv_write(&channel->queue.request, stream, &piece, 1, on_encrypted_written);
    }
    return 0;
}

/* --- Both --- */

void channel_forget_writes(struct channel *channel)
{
    while (channel->queue.first != NULL)
        drop_first(channel);
    channel->queue = (struct write_queue){0};
    channel->queued_bytes = 0;
}

size_t channel_unacknowledged(const struct channel *channel)
{
    size_t there = uv_stream_get_write_queue_size((const uv_stream_t *)&channel->tcp);
    uv_os_fd_t fd;
    int in_kernel = 0;
    if (uv_fileno((const uv_handle_t *)&channel->tcp, &fd) == 0 &&
        ioctl(fd, SIOCOUTQ, &in_kernel) == 0)
        there += (size_t)in_kernel;
    return channel->secure == NULL ? there : there + channel->queued_bytes;
}

void channel_flush(struct channel *channel)
{
    uv_idle_stop(&channel->turn_end);
    if (channel->secure == NULL) {
        while (channel->state == CHANNEL_OPEN && channel->queue.first != NULL)
            write_plain(&channel->queue);
        return;
    }
    int rc = channel->state == CHANNEL_OPEN ? write_encrypted(channel) : 0;
    if (rc != 0)
        channel_broken(channel, rc);
}

static void on_turn_end(uv_idle_t *turn_end)
{
    channel_flush(turn_end->data);
}

static struct outgoing *outgoing_new(struct channel *channel, const struct frame *frame,
                                     const struct frame_size *size)
{
    unsigned references =
        frame->type == FRAME_APPEND_ENTRIES ? frame->message.append_entries.n_entries : 1;
    struct outgoing *outgoing =
        memory_new(sizeof *outgoing + references * sizeof *outgoing->references +
                   (1 + references) * sizeof *outgoing->pieces + size->head);
    *outgoing = (struct outgoing){.channel = channel,
                                  .bytes = size->head + size->payload,
                                  .pieces = (void *)(outgoing->references + references)};
    uint8_t *head = (uint8_t *)(outgoing->pieces + 1 + references);
    frame_encode(frame, size, head);
    outgoing->pieces_count = list_pieces(outgoing, frame, size, head, outgoing->pieces);
    return outgoing;
}

void channel_write(struct channel *channel, const struct frame *frame,
                   const struct frame_size *size)
{
    struct outgoing *outgoing = outgoing_new(channel, frame, size);
    if (channel->queue.first == NULL)
        channel->queue.first = outgoing;
    else
        channel->queue.last->next = outgoing;
    channel->queue.last = outgoing;
    channel->pinged = frame->type == FRAME_PING;
    channel->queued_bytes += outgoing->bytes;
    channel->pushed_bytes += outgoing->bytes;
    if (channel->kind == CHANNEL_CALLS && channel->queued_bytes < GATHERED_BYTES)
        uv_idle_start(&channel->turn_end, on_turn_end);
    else
        channel_flush(channel);
}
