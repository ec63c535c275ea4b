#include "scrubber.h"

#include "storage/apply/scrub.h"

#include "base/clock.h"
#include "base/logger.h"
#include "base/memory.h"
#include "base/thread.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum {
    STEP_BYTES = 512 * 1024,
    REST_MS = 150, /* Between two steps. */
    /* And at least so many times as long as the step took: a disk or processor that is busy makes
     * it longer. */
    REST_TIMES = 50,
    ERROR_REST_MS = 60 * 1000,  /* When the store cannot be read now. */
    PASS_MS = 24 * 3600 * 1000, /* From one beginning to the next. */
};

/* The loop must not wait for a thread that gets a processor so seldom: what both use has no
 * lock. */
struct scrubber {
    struct store *store;
    _Atomic uint64_t bytes;
    _Atomic uint64_t errors;
    _Atomic uint64_t completed_ms;
    pthread_t thread;
    pthread_mutex_t mutex; /* Guards `ending`. */
    pthread_cond_t changed;
    bool ending;
};

/* ---- The thread ---- */

/* False: it is to end. */
static bool rest(struct scrubber *scrubber, uint64_t ms)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(ms / 1000);
    until.tv_nsec += (long)(ms % 1000) * 1000000;
    until.tv_sec += until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    pthread_mutex_lock(&scrubber->mutex);
    while (!scrubber->ending &&
           pthread_cond_timedwait(&scrubber->changed, &scrubber->mutex, &until) == 0)
        ;
    bool ending = scrubber->ending;
    pthread_mutex_unlock(&scrubber->mutex);
    return !ending;
}

/* False: it is to end. */
static bool run_pass(struct scrubber *scrubber)
{
    struct scrub scrub = {0};
    bool told = false;
    for (;;) {
        struct error error = {0};
        uint64_t began_us = clock_us();
        uint64_t before = scrub.bytes;
        int rc = scrub_step(scrubber->store, &scrub, STEP_BYTES, &error);
        atomic_fetch_add(&scrubber->bytes, scrub.bytes - before);
        if (rc == ERR_END)
            break;
        atomic_fetch_add(&scrubber->errors, rc == ERR_CORRUPT);
        /* One bad block has many records. */
        if (rc == ERR_CORRUPT && !told)
            LOG_ERROR("store", "cannot read a record; check this disk",
                      FIELD_TEXT("error", error.text));
        told = told || rc == ERR_CORRUPT;
        uint64_t rest_ms = (clock_us() - began_us) * REST_TIMES / 1000;
        if (rc != 0 && rc != ERR_CORRUPT)
            rest_ms = ERROR_REST_MS;
        if (!rest(scrubber, rest_ms > REST_MS ? rest_ms : REST_MS))
            return false;
    }
    atomic_store(&scrubber->completed_ms, clock_wall_ms());
    return true;
}

static void *scrubber_main(void *argument)
{
    struct scrubber *scrubber = argument;
    thread_give_way("scrubber", THREAD_NICEST);
    uint64_t began_ms = clock_ms();
    while (run_pass(scrubber)) {
        uint64_t passed_ms = clock_ms() - began_ms;
        if (passed_ms < PASS_MS && !rest(scrubber, PASS_MS - passed_ms))
            break;
        began_ms = clock_ms();
    }
    return NULL;
}

/* ---- The loop ---- */

struct scrubber *scrubber_start(struct store *store, uint64_t errors)
{
    struct scrubber *scrubber = memory_new_zeroed(1, sizeof *scrubber);
    pthread_condattr_t attributes;
    scrubber->store = store;
    scrubber->errors = errors;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_mutex_init(&scrubber->mutex, NULL);
    pthread_cond_init(&scrubber->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    int rc = pthread_create(&scrubber->thread, NULL, scrubber_main, scrubber);
    assert(rc == 0);
    (void)rc;
    return scrubber;
}

struct scrub_figures scrubber_figures(const struct scrubber *scrubber)
{
    if (scrubber == NULL)
        return (struct scrub_figures){.errors = 1};
    uint64_t errors = atomic_load(&scrubber->errors);
    return (struct scrub_figures){.bytes = atomic_load(&scrubber->bytes),
                                  .errors =
                                      errors > 0 ? errors : store_damage(scrubber->store, NULL),
                                  .completed_ms = atomic_load(&scrubber->completed_ms)};
}

void scrubber_stop(struct scrubber *scrubber)
{
    if (scrubber == NULL)
        return;
    pthread_mutex_lock(&scrubber->mutex);
    scrubber->ending = true;
    pthread_cond_signal(&scrubber->changed);
    pthread_mutex_unlock(&scrubber->mutex);
    pthread_join(scrubber->thread, NULL);
}

void scrubber_free(struct scrubber *scrubber)
{
    if (scrubber == NULL)
        return;
    pthread_mutex_destroy(&scrubber->mutex);
    pthread_cond_destroy(&scrubber->changed);
    free(scrubber);
}
