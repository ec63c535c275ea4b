#include "peers.h"

#include "storage/model/feature_level.h"

#include <stdlib.h>

enum { CLOCKS_MIN = 3 }; /* With two, nothing tells which one is wrong. */

static void copies_encode(struct encoder *out, const struct peer_report *report)
{
    encoder_u8(out, (uint8_t)report->copies_count);
    for (uint32_t i = 0; i < report->copies_count; i++) {
        encoder_u32(out, report->copies[i].node_id);
        encoder_u64(out, report->copies[i].bytes);
        encoder_u64(out, report->copies[i].about);
        encoder_u64(out, report->copies[i].bytes_per_second);
    }
}

static void marks_encode(struct encoder *out, const struct state_marks *marks)
{
    encoder_u8(out, STATE_MARKS);
    for (uint32_t i = 0; i < STATE_MARKS; i++) {
        encoder_u64(out, marks->marks[i].index);
        encoder_u64(out, marks->marks[i].hash.low);
        encoder_u64(out, marks->marks[i].hash.high);
    }
}

static void figures_encode(struct encoder *out,
                           const struct peer_report *report)
{
    const struct peer_figures *figures = &report->figures;
    struct encoder fields = {0};
    encoder_u64(&fields, figures->started_ms);
    encoder_u64(&fields, figures->disk_free_bytes);
    encoder_u64(&fields, figures->disk_total_bytes);
    encoder_u64(&fields, figures->disk_reserve_bytes);
    encoder_u64(&fields, figures->store_bytes);
    encoder_u32(&fields, figures->sync_us);
    copies_encode(&fields, report);
    encoder_u64(&fields, figures->disk_room_bytes);
    encoder_u8(&fields, figures->disk_full);
    marks_encode(&fields, &report->marks);
    encoder_u64(&fields, figures->api_certificate_expires_s);
    encoder_u64(&fields, figures->cluster_certificate_expires_s);
    encoder_string(out, encoder_slice(&fields));
    encoder_close(&fields);
}

static bool take_copies(struct decoder *fields, struct peer_report *received)
{
    uint8_t count = decoder_left(fields) == 0 ? 0 : decoder_u8(fields);
    if (count > PEERS_COPIES)
        return false;
    received->copies_count = count;
    for (uint8_t i = 0; i < count; i++) {
        received->copies[i].node_id = decoder_u32(fields);
        received->copies[i].bytes = decoder_u64(fields);
        received->copies[i].about = decoder_u64(fields);
        received->copies[i].bytes_per_second = decoder_u64(fields);
    }
    return true;
}

/* A later version may send more. */
static void take_marks(struct decoder *fields, struct state_marks *marks)
{
    uint8_t count = decoder_left(fields) == 0 ? 0 : decoder_u8(fields);
    for (uint8_t i = 0; i < count; i++) {
        struct state_mark mark = {.index = decoder_u64(fields)};
        mark.hash.low = decoder_u64(fields);
        mark.hash.high = decoder_u64(fields);
        if (i < STATE_MARKS)
            marks->marks[i] = mark;
    }
}

/* Returns false if they are malformed. An older member sends none. */
static bool take_figures(struct decoder *in, struct peer_report *received)
{
    struct peer_figures *figures = &received->figures;
    if (decoder_left(in) == 0)
        return true;
    struct decoder fields = decoder_of(decoder_string(in));
    figures->started_ms = decoder_u64(&fields);
    figures->disk_free_bytes = decoder_u64(&fields);
    figures->disk_total_bytes = decoder_u64(&fields);
    figures->disk_reserve_bytes = decoder_u64(&fields);
    figures->store_bytes = decoder_u64(&fields);
    figures->sync_us = decoder_u32(&fields);
    if (!take_copies(&fields, received))
        return false;
    if (decoder_left(&fields) > 0) {
        figures->disk_room_bytes = decoder_u64(&fields);
        figures->disk_full = decoder_u8(&fields) == 1;
    }
    take_marks(&fields, &received->marks);
    if (decoder_left(&fields) > 0) {
        figures->api_certificate_expires_s = decoder_u64(&fields);
        figures->cluster_certificate_expires_s = decoder_u64(&fields);
    }
    return !fields.failed;
}

void peer_report_encode(struct encoder *out, const struct peer_report *report,
                        uint32_t level)
{
    encoder_u32(out, report->node_id);
    encoder_u64(out, report->applied_index);
    encoder_u64(out, report->state_hash.low);
    encoder_u64(out, report->state_hash.high);
    encoder_u64(out, report->wall_ms);
    encoder_u8(out, report->writable);
    encoder_string(out, slice_text(report->url));
    encoder_string(out, slice_text(report->version));
    encoder_u8(out, (uint8_t)report->stranded_count);
    for (uint32_t i = 0; i < report->stranded_count; i++)
        encoder_u32(out, report->stranded[i]);
    if (level >= FEATURE_LEVEL_FIGURES)
        figures_encode(out, report);
}

/* Accepts printable ASCII without quotes: it is shown to users and put into
 * JSON unescaped. */
static bool take_text(struct slice text, char *to, size_t size)
{
    if (text.length >= size)
        return false;
    for (size_t i = 0; i < text.length; i++) {
        uint8_t byte = text.data[i];
        if (byte <= ' ' || byte >= 127 || byte == '"' || byte == '\\')
            return false;
    }
    if (text.length > 0)
        memcpy(to, text.data, text.length);
    to[text.length] = '\0';
    return true;
}

static bool take_stranded(struct decoder *in, struct peer_report *received)
{
    uint8_t count = decoder_u8(in);
    if (count > PEERS_MAX)
        return false;
    received->stranded_count = count;
    for (uint8_t i = 0; i < count; i++)
        received->stranded[i] = decoder_u32(in);
    return true;
}

static struct peer_report *slot_for(struct peers *peers, uint32_t node_id)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->reports[i].node_id == node_id)
            return &peers->reports[i];
    }
    if (peers->count == PEERS_MAX)
        return NULL;
    return &peers->reports[peers->count++];
}

bool peers_receive(struct peers *peers, struct slice report, uint64_t now_ms,
                   uint64_t wall_ms)
{
    struct peer_report received = {.received_ms = now_ms};
    struct decoder in = decoder_of(report);
    received.node_id = decoder_u32(&in);
    received.applied_index = decoder_u64(&in);
    received.state_hash.low = decoder_u64(&in);
    received.state_hash.high = decoder_u64(&in);
    received.wall_ms = decoder_u64(&in);
    uint8_t writable = decoder_u8(&in);
    received.writable = writable == 1;
    received.ahead_ms = (int64_t)(received.wall_ms - wall_ms);
    struct slice url = decoder_string(&in);
    struct slice version = decoder_string(&in);
    if (!take_stranded(&in, &received) || !take_figures(&in, &received) ||
        !decoder_done(&in) || received.node_id == 0 || writable > 1 ||
        !take_text(url, received.url, sizeof received.url) ||
        !take_text(version, received.version, sizeof received.version))
        return false;
    struct peer_report *slot = slot_for(peers, received.node_id);
    if (slot != NULL)
        *slot = received;
    return slot != NULL;
}

const struct peer_report *peers_find(const struct peers *peers,
                                     uint32_t node_id)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->reports[i].node_id == node_id)
            return &peers->reports[i];
    }
    return NULL;
}

bool peer_report_strands(const struct peer_report *report, uint32_t node_id)
{
    for (uint32_t i = 0; report != NULL && i < report->stranded_count; i++)
        if (report->stranded[i] == node_id)
            return true;
    return false;
}

bool peer_report_is_fresh(const struct peer_report *report, uint64_t now_ms)
{
    return report != NULL && now_ms - report->received_ms < PEERS_FRESH_MS;
}

static int compare(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

bool peers_clock_ahead(const struct peers *peers, const uint32_t *voters,
                       uint32_t count, uint32_t own_id, uint64_t now_ms,
                       int64_t *ret_ahead_ms)
{
    int64_t ahead_ms[PEERS_MAX];
    uint32_t known = 0;
    for (uint32_t i = 0; i < count && known < PEERS_MAX; i++) {
        const struct peer_report *report = peers_find(peers, voters[i]);
        if (voters[i] == own_id)
            ahead_ms[known++] = 0;
        else if (peer_report_is_fresh(report, now_ms))
            ahead_ms[known++] = report->ahead_ms;
    }
    if (known < CLOCKS_MIN)
        return false;
    qsort(ahead_ms, known, sizeof *ahead_ms, compare);
    *ret_ahead_ms = ahead_ms[known / 2];
    return true;
}
