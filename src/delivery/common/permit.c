#include "permit.h"

#include "base/memory.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

/* A request that goes out within this time counts as sent when it was dispatched, because
 * passing it between threads takes a moment. */
enum { AT_ONCE_MS = 10 };

struct permit_issuer {
    uint32_t references;
    bool is_closed;
    atomic_uint generation;
    atomic_uint suspensions;
    _Atomic uint64_t held_until_ms;
    pthread_mutex_t mutex; /* The lock of the bucket. */
    struct bucket bucket;
    atomic_bool has_connected;
};

struct permit_issuer *permit_issuer_new(void)
{
    struct permit_issuer *issuer = memory_new_zeroed(1, sizeof *issuer);
    issuer->references = 1;
    pthread_mutex_init(&issuer->mutex, NULL);
    return issuer;
}

void permit_issuer_ref(struct permit_issuer *issuer)
{
    issuer->references++;
}

void permit_issuer_unref(struct permit_issuer *issuer)
{
    if (--issuer->references > 0)
        return;
    pthread_mutex_destroy(&issuer->mutex);
    free(issuer);
}

struct permit permit_issue(struct permit_issuer *issuer, uint64_t dispatched_ms, uint64_t until_ms)
{
    return (struct permit){.issuer = issuer,
                           .generation = issuer->generation,
                           .dispatched_ms = dispatched_ms,
                           .until_ms = until_ms};
}

void permit_issuer_revoke(struct permit_issuer *issuer)
{
    issuer->generation++;
}

void permit_issuer_close(struct permit_issuer *issuer)
{
    permit_issuer_revoke(issuer);
    issuer->is_closed = true;
}

bool permit_issuer_is_closed(const struct permit_issuer *issuer)
{
    return issuer->is_closed;
}

void permit_issuer_hold(struct permit_issuer *issuer, uint64_t until_ms)
{
    issuer->held_until_ms = until_ms;
}

void permit_issuer_limit(struct permit_issuer *issuer, uint32_t rate, uint64_t now_ms)
{
    pthread_mutex_lock(&issuer->mutex);
    bucket_limit(&issuer->bucket, rate, now_ms);
    pthread_mutex_unlock(&issuer->mutex);
}

struct bucket permit_issuer_bucket(struct permit_issuer *issuer)
{
    pthread_mutex_lock(&issuer->mutex);
    struct bucket copy = issuer->bucket;
    pthread_mutex_unlock(&issuer->mutex);
    return copy;
}

/* The suspension is read before the hold, because the loop sets the hold before it resumes. */
bool permit_is_valid(const struct permit *permit, uint64_t now_ms)
{
    const struct permit_issuer *issuer = permit->issuer;
    return issuer->suspensions == 0 && issuer->held_until_ms <= now_ms &&
           issuer->generation == permit->generation && now_ms < permit->until_ms;
}

bool permit_take_token(const struct permit *permit, uint64_t now_ms)
{
    struct permit_issuer *issuer = permit->issuer;
    bool at_once = now_ms <= permit->dispatched_ms + AT_ONCE_MS;
    pthread_mutex_lock(&issuer->mutex);
    bool has_token = bucket_take(&issuer->bucket, at_once ? permit->dispatched_ms : now_ms);
    pthread_mutex_unlock(&issuer->mutex);
    atomic_store_explicit(&issuer->has_connected, true, memory_order_relaxed);
    return has_token;
}

void permit_issuer_note_unreachable(struct permit_issuer *issuer)
{
    atomic_store_explicit(&issuer->has_connected, false, memory_order_relaxed);
}

bool permit_issuer_has_connected(const struct permit_issuer *issuer)
{
    return atomic_load_explicit(&issuer->has_connected, memory_order_relaxed);
}

void permit_issuer_suspend(struct permit_issuer *issuer)
{
    issuer->suspensions++;
}

void permit_issuer_resume(struct permit_issuer *issuer)
{
    issuer->suspensions--;
}
