/* What an open lane writes.
 *
 * A plain line takes a frame from the memory in which it lies. For a line with
 * TLS frames wait as they are, and a few records at a time are encrypted when
 * the line takes them: so there is no second copy of what waits, and a large
 * entry does not keep the loop. */
#include "base/memory.h"
#include "raft/transport_internal.h"

#include <assert.h>
#include <stdlib.h>

enum {
    /* Encrypted and written at once, */
    SEALED_BYTES = 4 * SECURE_RECORD,
    /* and how often in one turn of the loop: below a millisecond. */
    SEALED_WRITES = 16,
};

/* One frame on its way, with references to what it is made of. */
struct outgoing {
    uv_write_t request;
    struct channel *channel;
    size_t bytes;
    /* Of a line with TLS alone: */
    struct outgoing *next;
    uv_buf_t *pieces; /* Owned. */
    unsigned pieces_count;
    unsigned piece; /* The first that was not encrypted whole. */
    unsigned references_count;
    struct buffer *references[];
    /* Behind them: header and fields. */
};

static void free_outgoing(struct outgoing *outgoing)
{
    for (unsigned i = 0; i < outgoing->references_count; i++)
        buffer_unref(outgoing->references[i]);
    free(outgoing);
}

/* --- What a frame is made of -------------------------------------------- */

/* Entries that came together lie in one buffer. */
static void refer(struct outgoing *outgoing, struct buffer *buffer)
{
    unsigned count = outgoing->references_count;
    if (buffer == NULL ||
        (count > 0 && outgoing->references[count - 1] == buffer))
        return;
    outgoing->references[outgoing->references_count++] = buffer_ref(buffer);
}

static unsigned add_piece(uv_buf_t *pieces, unsigned count, struct slice bytes)
{
    if (bytes.length == 0)
        return count;
    pieces[count] =
        uv_buf_init((char *)(uintptr_t)bytes.data, (unsigned)bytes.length);
    return count + 1;
}

/* The pieces of a frame in memory, from its head on. */
static unsigned list_pieces(struct outgoing *outgoing,
                            const struct frame *frame,
                            const struct frame_size *size, uint8_t *head,
                            uv_buf_t *pieces)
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

/* --- A plain line ------------------------------------------------------- */

static void on_written(uv_write_t *request, int status)
{
    struct outgoing *outgoing = (struct outgoing *)(void *)request;
    struct channel *channel = outgoing->channel;
    channel->queued_bytes -= outgoing->bytes;
    free_outgoing(outgoing);
    if (status < 0)
        lane_broken(channel, status);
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

/* Mostly the kernel takes all of it at once; then libuv need not watch the
 * line, which saves an epoll_ctl() and a turn of the loop a frame. */
static int write_pieces(struct outgoing *outgoing, uv_buf_t *pieces,
                        unsigned count)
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

/* --- A line with TLS ---------------------------------------------------- */

static void drop_first(struct channel *channel)
{
    struct outgoing *first = channel->sealing.first;
    channel->sealing.first = first->next;
    free(first->pieces);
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

/* The next plain bytes that wait, at most a record: from where they lie when
 * they fill one, else gathered in the room. */
static struct slice take_record(struct channel *channel,
                                uint8_t room[SECURE_RECORD])
{
    struct outgoing *first;
    size_t length = 0;
    while (length < SECURE_RECORD && (first = channel->sealing.first) != NULL) {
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

/* Returns how many plain bytes that were. */
static size_t seal_some(struct channel *channel)
{
    uint8_t room[SECURE_RECORD];
    struct slice record;
    size_t sum = 0;
    while (sum < SEALED_BYTES &&
           (record = take_record(channel, room)).length > 0) {
        struct error error = {0};
        int rc = secure_write(channel->secure, record, &error);
        assert(rc == 0); /* It writes to memory. */
        (void)rc;
        sum += record.length;
    }
    return sum;
}

static int write_sealed(struct channel *channel);

static void on_sealed_written(uv_write_t *request, int status)
{
    struct channel *channel = request->data;
    channel->queued_bytes -= channel->sealing.writing_bytes;
    channel->sealing.writing_bytes = 0;
    if (status == 0 && channel->state == LANE_OPEN)
        status = write_sealed(channel);
    if (status < 0)
        lane_broken(channel, status);
}

static int write_sealed(struct channel *channel)
{
    uv_stream_t *stream = (uv_stream_t *)&channel->tcp;
    for (unsigned i = 1; channel->sealing.writing_bytes == 0; i++) {
        size_t plain = seal_some(channel);
        if (plain == 0)
            break;
        struct slice sealed = secure_output(channel->secure);
        uv_buf_t piece = uv_buf_init((char *)(uintptr_t)sealed.data,
                                     (unsigned)sealed.length);
        int taken = i < SEALED_WRITES ? uv_try_write(stream, &piece, 1) : 0;
        if (taken < 0 && taken != UV_EAGAIN)
            return taken;
        if (skip_bytes(&piece, 1, taken > 0 ? (size_t)taken : 0) == 0) {
            channel->queued_bytes -= plain;
            continue;
        }
        channel->sealing.writing_bytes = plain;
        channel->sealing.request.data = channel;
        return uv_write(&channel->sealing.request, stream, &piece, 1,
                        on_sealed_written);
    }
    return 0;
}

static int queue_pieces(struct outgoing *outgoing, const uv_buf_t *pieces,
                        unsigned count)
{
    struct sealing *sealing = &outgoing->channel->sealing;
    outgoing->pieces = memory_new(count * sizeof *pieces);
    memcpy(outgoing->pieces, pieces, count * sizeof *pieces);
    outgoing->pieces_count = count;
    outgoing->piece = 0;
    outgoing->next = NULL;
    if (sealing->first == NULL)
        sealing->first = outgoing;
    else
        sealing->last->next = outgoing;
    sealing->last = outgoing;
    return write_sealed(outgoing->channel);
}

void lane_forget_writes(struct channel *channel)
{
    while (channel->sealing.first != NULL)
        drop_first(channel);
    channel->sealing = (struct sealing){0};
    channel->queued_bytes = 0;
}

size_t lane_unwritten(const struct channel *channel)
{
    size_t there =
        uv_stream_get_write_queue_size((const uv_stream_t *)&channel->tcp);
    return channel->secure == NULL ? there : there + channel->queued_bytes;
}

/* --- Both --------------------------------------------------------------- */

void lane_write(struct channel *channel, const struct frame *frame,
                const struct frame_size *size)
{
    uv_buf_t pieces[1 + BOUND_APPEND_ENTRIES];
    struct outgoing *outgoing;
    struct transport_figures *figures = &channel->peer->transport->figures;
    unsigned references = frame->type == FRAME_APPEND_ENTRIES
                              ? frame->message.append_entries.n_entries
                              : 1;
    size_t fixed = sizeof *outgoing + references * sizeof *outgoing->references;
    outgoing = memory_new(fixed + size->head);
    outgoing->channel = channel;
    outgoing->bytes = size->head + size->payload;
    outgoing->references_count = 0;
    uint8_t *head = (uint8_t *)outgoing + fixed;
    frame_encode(frame, size, head);
    unsigned count = list_pieces(outgoing, frame, size, head, pieces);
    channel->queued_bytes += outgoing->bytes;
    channel->pushed_bytes += outgoing->bytes;
    figures->frames_sent++;
    figures->bytes_sent += outgoing->bytes;
    if (channel->secure != NULL) {
        int rc = queue_pieces(outgoing, pieces, count);
        if (rc != 0)
            lane_broken(channel, rc);
        return;
    }
    int rc = write_pieces(outgoing, pieces, count);
    /* As when the line had broken just after: the frame is lost. */
    if (rc != 0)
        on_written(&outgoing->request, rc);
}
