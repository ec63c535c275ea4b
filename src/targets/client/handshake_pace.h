/* handshake_pace.h - keeps all threads together from beginning TLS handshakes much faster than the
 * servers finish them; without I/O.
 *
 * It protects the node's memory, and any bottleneck that many addresses share, such as a gateway. The
 * count by address (handshake_share.h) cannot do that, so both limits are needed.
 *
 * Each unfinished handshake holds a socket and large buffers. So while HANDSHAKE_PACE_FROM are
 * unfinished and others keep finishing late, the threads take turns, and together begin about as
 * many as one thread can. A handshake is late if HANDSHAKE_PACE_FROM more have begun meanwhile.
 *
 * Targets that hang finish none, so they do not slow down the others.
 * Times are milliseconds that never run back. Thread: any. */
#ifndef POSTOFFICE_TARGETS_HANDSHAKE_PACE_H
#define POSTOFFICE_TARGETS_HANDSHAKE_PACE_H

#include <pthread.h>
#include <stdint.h>

enum {
    HANDSHAKE_PACE_FROM = 512,
    HANDSHAKE_PACE_GAP_MS = 2, /* The time between two turns. */
};

/* The members are private. */
struct handshake_pace {
    pthread_mutex_t mutex;
    uint64_t begun_count;      /* The number of all handshakes so far. */
    uint32_t unfinished_count; /* The number of handshakes that have not ended. */
    uint64_t late_until_ms;    /* The time until which the servers count as late. */
    uint64_t last_turn_ms;     /* The latest turn that a thread has booked. */
};

void handshake_pace_init(struct handshake_pace *pace);

/* Books a turn for the caller's next handshake, and returns its time. That is `now_ms` unless the
 * threads take turns. */
uint64_t handshake_pace_book_turn(struct handshake_pace *pace, uint64_t now_ms);
/* Counts a handshake that begins, and returns its number. */
uint64_t handshake_pace_begin(struct handshake_pace *pace);
/* Notes that the server has finished the handshake with this number. */
void handshake_pace_note_success(struct handshake_pace *pace, uint64_t number, uint64_t now_ms);
/* Counts a handshake that ends, with or without success. */
void handshake_pace_end(struct handshake_pace *pace);

#endif
