#include "handshake_pace.h"

#include <sys/param.h>

/* Each late handshake makes the threads take turns for LATE_MS longer, so a hundred a
 * second keep them doing so. Up to LATE_MS_MAX can build up, to bridge a busy server's
 * pauses. */
enum { LATE_MS = 10, LATE_MS_MAX = 500 };

void handshake_pace_init(struct handshake_pace *pace)
{
    *pace = (struct handshake_pace){0};
    pthread_mutex_init(&pace->mutex, NULL);
}

uint64_t handshake_pace_book_turn(struct handshake_pace *pace, uint64_t now_ms)
{
    uint64_t turn_ms = now_ms;
    pthread_mutex_lock(&pace->mutex);
    if (pace->unfinished_count >= HANDSHAKE_PACE_FROM && now_ms < pace->late_until_ms) {
        turn_ms = MAX(now_ms, pace->last_turn_ms + HANDSHAKE_PACE_GAP_MS);
        pace->last_turn_ms = turn_ms;
    }
    pthread_mutex_unlock(&pace->mutex);
    return turn_ms;
}

uint64_t handshake_pace_begin(struct handshake_pace *pace)
{
    pthread_mutex_lock(&pace->mutex);
    uint64_t number = pace->begun_count++;
    pace->unfinished_count++;
    pthread_mutex_unlock(&pace->mutex);
    return number;
}

void handshake_pace_note_success(struct handshake_pace *pace, uint64_t number, uint64_t now_ms)
{
    pthread_mutex_lock(&pace->mutex);
    if (pace->begun_count - number >= HANDSHAKE_PACE_FROM)
        pace->late_until_ms = MIN(MAX(pace->late_until_ms, now_ms) + LATE_MS, now_ms + LATE_MS_MAX);
    pthread_mutex_unlock(&pace->mutex);
}

void handshake_pace_end(struct handshake_pace *pace)
{
    pthread_mutex_lock(&pace->mutex);
    pace->unfinished_count--;
    pthread_mutex_unlock(&pace->mutex);
}
