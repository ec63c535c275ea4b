#include "handshake_pace.h"

#include <sys/param.h>

void handshake_pace_init(struct handshake_pace *pace)
{
    *pace = (struct handshake_pace){0};
    pthread_mutex_init(&pace->mutex, NULL);
}

/* Forgets the handshakes that are no longer recent. */
static void advance(struct handshake_pace *pace, uint64_t now_ms)
{
    while (pace->now_ms < now_ms && pace->recent_count > 0) {
        uint32_t *begun = &pace->begun[++pace->now_ms % HANDSHAKE_RECENT_MS];
        pace->recent_count -= *begun;
        *begun = 0;
    }
    pace->now_ms = MAX(pace->now_ms, now_ms);
}

uint64_t handshake_pace_book_turn(struct handshake_pace *pace, uint64_t now_ms)
{
    uint64_t turn_ms = now_ms;
    pthread_mutex_lock(&pace->mutex);
    advance(pace, now_ms);
    if (pace->recent_count >= HANDSHAKE_PACE_FROM) {
        turn_ms = MAX(now_ms, pace->last_turn_ms + HANDSHAKE_PACE_GAP_MS);
        pace->last_turn_ms = turn_ms;
    }
    pthread_mutex_unlock(&pace->mutex);
    return turn_ms;
}

uint64_t handshake_pace_begin(struct handshake_pace *pace, uint64_t now_ms)
{
    pthread_mutex_lock(&pace->mutex);
    advance(pace, now_ms);
    uint64_t began_ms = pace->now_ms;
    pace->begun[began_ms % HANDSHAKE_RECENT_MS]++;
    pace->recent_count++;
    pthread_mutex_unlock(&pace->mutex);
    return began_ms;
}

void handshake_pace_end(struct handshake_pace *pace, uint64_t began_ms)
{
    pthread_mutex_lock(&pace->mutex);
    if (pace->now_ms < began_ms + HANDSHAKE_RECENT_MS) {
        pace->begun[began_ms % HANDSHAKE_RECENT_MS]--;
        pace->recent_count--;
    }
    pthread_mutex_unlock(&pace->mutex);
}
