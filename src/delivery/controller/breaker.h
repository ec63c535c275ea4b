/* breaker.h - the circuit breaker of one publisher: during an outage of the target messages use no
 * attempts, and deliveries resume without a user.
 *
 *     CLOSED ----failures----> OPEN <--probe fails--+
 *       ^                      ^  |  |              |
 *       |                      |  |  +--------------+
 *       |             failures |  | probe succeeds
 *       |                      |  v
 *       +----full window---- RAMPING
 *
 * Failures: five in a row of those that the controller (controller.h) takes for the target's.
 *
 * OPEN: one message at a time is sent as a probe. Probes are *planned* after 1, 2, 4 seconds, up to
 * retry_seconds. An untried message need not wait for that: the others may be to blame.
 * It follows 50 ms after the target's own error, and a second after a gateway's, or no response.
 * Probes back off up to retry_seconds_max instead if the target cannot be reached, if its TLS handshake
 * fails, for a link, and if a probe could make a message ambiguous. An unreachable target also gets an
 * attempt to connect every 20 seconds. Probes obey rate limits, Retry-After and ordering, and those that
 * have failed are retried when the circuit closes.
 * Only a success closes the circuit, because a gateway can reject or refuse requests while its service
 * is down. After such an answer the next probe follows at once, and the circuit counts as open only
 * since the next five failures. --customer-disable-after measures from that time.
 * RAMPING: the window of requests in flight begins at one and grows by one with every success, so
 * that it doubles every round trip and a target that comes back is not flooded.
 *
 * Changes are logged (COMMAND_CIRCUIT), so that the next leader continues from there. A pure state
 * machine; times are wall-clock milliseconds.
 * Thread: the loop. */
#ifndef POSTOFFICE_DELIVERY_BREAKER_H
#define POSTOFFICE_DELIVERY_BREAKER_H

#include "base/bounds.h"
#include "storage/model/model.h"

enum { BREAKER_FAILURES = 5, BREAKER_FIRST_PROBE_MS = 1000 };

struct breaker {
    struct circuit circuit; /* The circuit's state. The response of its error points to `text`. */
    uint8_t *text;          /* The last error's response, owned; NULL: no error has had one. */
    uint32_t window;        /* The most requests in flight while the state is RAMPING. */
    uint64_t failed_ms;     /* When the last probe failed, or else when the circuit opened. */
    /* When a message that was never tried may go out as an early probe; 0: none may. */
    uint64_t untried_ms;
    bool changed; /* The circuit has changed since breaker_take_change(). */
};

/* Initialises the breaker with the circuit's state from the log, which is copied. */
void breaker_init(struct breaker *breaker, const struct circuit *circuit);
/* Frees what the breaker owns. */
void breaker_release(struct breaker *breaker);

/* Returns how many requests may be in flight now, up to `most`. */
uint32_t breaker_window(const struct breaker *breaker, uint32_t most, uint64_t now_ms);
/* Returns the time of the next probe; 0 if none is waited for. */
uint64_t breaker_wake_ms(const struct breaker *breaker, uint64_t now_ms);
static inline bool breaker_is_open(const struct breaker *breaker)
{
    return breaker->circuit.state == CIRCUIT_OPEN;
}
/* breaker_backs_off() returns whether the circuit is open and even untried messages must
 * wait for the planned probe. breaker_probes_quickly() returns whether it is open and the
 * next probe follows the last one within a moment. */
bool breaker_backs_off(const struct breaker *breaker, const struct publisher_options *options);
bool breaker_probes_quickly(const struct breaker *breaker);
/* Tells the breaker whether an untried message waits. If so, the breaker may allow an early
 * probe (`untried_ms`). */
void breaker_offer(struct breaker *breaker, const struct publisher_options *options,
                   bool has_untried);

/* Notes a success. The ramp ends at a window of `most`. `others` is the number of requests that are
 * still in flight. */
void breaker_succeeded(struct breaker *breaker, uint32_t most, uint32_t others, uint64_t now_ms);
/* Notes a rejection or a 429, which ends the series of failures. `others` is the number of
 * requests that are still in flight. */
void breaker_answered(struct breaker *breaker, const struct attempt *attempt, uint32_t most,
                      uint32_t others, uint64_t now_ms);
/* Notes a failure. `probe` says that the request was sent while the circuit was open.
 * `random` is for jitter. */
void breaker_failed(struct breaker *breaker, const struct publisher_options *options,
                    const struct attempt *attempt, bool probe, uint64_t random, uint64_t now_ms);
/* Delays the next probe: the target answered with Retry-After. */
void breaker_held(struct breaker *breaker, uint64_t until_ms);
/* Allows the next probe at this time, if it is planned for later. */
void breaker_probe_by(struct breaker *breaker, uint64_t at_ms);
/* Closes the circuit: the publisher has a new target. */
void breaker_close(struct breaker *breaker, uint64_t now_ms);

/* Returns whether there is a change to log, and clears that flag. */
bool breaker_take_change(struct breaker *breaker);

#endif
