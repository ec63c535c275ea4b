/* handshake_pace.h - keeps all threads together from beginning TLS handshakes much faster than the
 * servers finish them; without I/O.
 *
 * Each unfinished handshake holds a socket and large buffers. So while HANDSHAKE_PACE_FROM recent
 * ones are unfinished, the threads take turns, and together begin about as many as one thread can.
 *
 * A handshake is recent for a second. Older ones do not count, because targets that hang would
 * otherwise slow down the others until their time-out.
 * Times are milliseconds that never run back. Thread: any. */
#ifndef POSTOFFICE_TARGETS_HANDSHAKE_PACE_H
#define POSTOFFICE_TARGETS_HANDSHAKE_PACE_H

#include <pthread.h>
#include <stdint.h>

enum {
    HANDSHAKE_PACE_FROM = 512,
    HANDSHAKE_PACE_GAP_MS = 2, /* The time between two turns. */
    HANDSHAKE_RECENT_MS = 1000,
};

/* The members are private. */
struct handshake_pace {
    pthread_mutex_t mutex;
    uint64_t now_ms;       /* The latest time that any thread has passed in. */
    uint64_t last_turn_ms; /* The latest turn that a thread has booked. */
    uint32_t recent_count; /* The number of unfinished recent handshakes. */
    /* The numbers of unfinished recent handshakes, by the millisecond in which they began. */
    uint32_t begun[HANDSHAKE_RECENT_MS];
};

void handshake_pace_init(struct handshake_pace *pace);

/* Books a turn for the caller's next handshake, and returns its time. That is `now_ms` if few
 * handshakes are unfinished. */
uint64_t handshake_pace_book_turn(struct handshake_pace *pace, uint64_t now_ms);
/* Counts a handshake that begins. Returns the time to pass to handshake_pace_end(). */
uint64_t handshake_pace_begin(struct handshake_pace *pace, uint64_t now_ms);
void handshake_pace_end(struct handshake_pace *pace, uint64_t began_ms);

#endif
