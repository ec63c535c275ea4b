#include "handshake_share.h"

#include "base/turn.h"

#include <stddef.h>

void handshake_share_init(struct handshake_share *share, uint32_t *waiting_shares)
{
    *share = (struct handshake_share){.balance_us = HANDSHAKE_BURST_US,
                                      .estimate_us = HANDSHAKE_ESTIMATE_US_MIN};
    share->waiting_shares = waiting_shares;
    TAILQ_INIT(&share->waiting);
}

/* Returns the real time in which a share earns a microsecond. */
static uint64_t divisor_of(const struct handshake_share *share, bool is_busy)
{
    uint64_t count = *share->waiting_shares;
    if (!is_busy)
        return count > 1 ? count : 1;
    return count > 2 ? 2 * count : 4;
}

static void add(struct handshake_share *share, int64_t us)
{
    share->balance_us += us;
    if (share->balance_us > HANDSHAKE_BURST_US)
        share->balance_us = HANDSHAKE_BURST_US;
}

static void fill(struct handshake_share *share, uint64_t now_us)
{
    uint64_t passed_us = now_us - share->filled_us;
    uint64_t busy_us = passed_us < share->busy_us ? passed_us : share->busy_us;
    add(share, (int64_t)(busy_us / divisor_of(share, true) +
                         (passed_us - busy_us) / divisor_of(share, false)));
    share->filled_us = now_us;
    share->busy_us = turn_busy_us(now_us);
}

static void start_waiting(struct handshake_share *share, struct tls_handshake *handshake)
{
    *share->waiting_shares += TAILQ_EMPTY(&share->waiting);
    TAILQ_INSERT_TAIL(&share->waiting, handshake, link);
    handshake->state = TLS_HANDSHAKE_WAITING;
}

static void stop_waiting(struct handshake_share *share, struct tls_handshake *handshake)
{
    TAILQ_REMOVE(&share->waiting, handshake, link);
    *share->waiting_shares -= TAILQ_EMPTY(&share->waiting);
}

bool handshake_share_begin(struct handshake_share *share, struct tls_handshake *handshake,
                           uint64_t now_us)
{
    if (handshake->state == TLS_HANDSHAKE_RUNNING)
        return true;
    if (handshake->state == TLS_HANDSHAKE_NONE)
        start_waiting(share, handshake);
    fill(share, now_us);
    if (share->balance_us < 0 || TAILQ_FIRST(&share->waiting) != handshake)
        return false;
    stop_waiting(share, handshake);
    handshake->state = TLS_HANDSHAKE_RUNNING;
    handshake->taken_us = share->estimate_us;
    share->balance_us -= share->estimate_us;
    return true;
}

/* The estimate rises at once and sinks slowly: a refused connection costs almost nothing, and says
 * little about the next one. */
static void estimate(struct handshake_share *share, int64_t cost_us)
{
    share->estimate_us -= (share->estimate_us - HANDSHAKE_ESTIMATE_US_MIN) / 8;
    if (share->estimate_us < cost_us)
        share->estimate_us = cost_us;
}

void handshake_share_end(struct handshake_share *share, struct tls_handshake *handshake,
                         uint64_t cost_us, uint64_t now_us)
{
    fill(share, now_us);
    if (handshake->state == TLS_HANDSHAKE_WAITING) {
        stop_waiting(share, handshake);
    } else if (handshake->state == TLS_HANDSHAKE_RUNNING) {
        if (cost_us > HANDSHAKE_COST_US_MAX)
            cost_us = HANDSHAKE_COST_US_MAX;
        add(share, handshake->taken_us - (int64_t)cost_us);
        estimate(share, (int64_t)cost_us);
    }
    handshake->state = TLS_HANDSHAKE_NONE;
}

struct tls_handshake *handshake_share_next(const struct handshake_share *share, uint64_t *ret_at_us)
{
    uint64_t debt_us = share->balance_us < 0 ? (uint64_t)-share->balance_us : 0;
    uint64_t slow_us = share->busy_us / divisor_of(share, true);
    *ret_at_us =
        share->filled_us + (debt_us <= slow_us
                                ? debt_us * divisor_of(share, true)
                                : share->busy_us + (debt_us - slow_us) * divisor_of(share, false));
    return TAILQ_FIRST(&share->waiting);
}
