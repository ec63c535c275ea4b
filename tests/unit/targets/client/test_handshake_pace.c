/* How fast several threads together begin handshakes, in simulated time. */
#include "src/targets/client/handshake_share.h"

#include "base/memory.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

enum { SEEDS = 40, THREADS_MAX = 8, RUN_MS = 5000, PACE = 1000 / HANDSHAKE_PACE_GAP_MS };

struct request {
    struct tls_handshake handshake;
    struct handshake_share *share;
    uint64_t began_ms;
};

struct setting {
    uint32_t threads;
    uint32_t server_rate; /* The handshakes that the servers finish in a second, in order. */
    uint32_t latency_ms;  /* The least time that a handshake takes. */
    uint32_t hanging;     /* The first so many handshakes never end. */
    bool is_mutant;       /* The threads share no pace. */
};

struct outcome {
    uint32_t unfinished_max;
    uint32_t last_second[THREADS_MAX]; /* The handshakes that each thread began in it. */
    uint32_t last_second_total;
};

struct world {
    struct setting setting;
    struct handshake_pace pace;
    struct handshake_queue queues[THREADS_MAX];
    struct handshake_share shares[THREADS_MAX];
    struct request *waiting[THREADS_MAX];
    struct request requests[THREADS_MAX * (RUN_MS + 1)];
    struct request *begun[THREADS_MAX * RUN_MS];
    uint32_t request_count;
    uint32_t begun_count;
    uint32_t ended_count;
};

/* A thread always has a request that needs a handshake. Returns whether that has begun. */
static bool try_to_begin(struct world *world, uint32_t thread, uint64_t now_ms)
{
    struct request *request = world->waiting[thread];
    if (request == NULL) {
        request = &world->requests[world->request_count++];
        request->share = &world->shares[thread];
        request->handshake.pace = world->setting.is_mutant ? NULL : &world->pace;
    }
    bool begins = handshake_share_begin(request->share, &request->handshake, false, now_ms);
    world->waiting[thread] = begins ? NULL : request;
    if (begins) {
        request->began_ms = now_ms;
        world->begun[world->begun_count++] = request;
    }
    return begins;
}

static void serve(struct world *world, uint64_t now_ms)
{
    const struct setting *setting = &world->setting;
    uint64_t count =
        now_ms * setting->server_rate / 1000 - (now_ms - 1) * setting->server_rate / 1000;
    for (; count > 0 && setting->hanging + world->ended_count < world->begun_count; count--) {
        struct request *request = world->begun[setting->hanging + world->ended_count];
        if (now_ms < request->began_ms + setting->latency_ms)
            return;
        handshake_share_note_success(&request->handshake, now_ms);
        handshake_share_end(request->share, &request->handshake);
        world->ended_count++;
    }
}

static struct outcome run(struct setting setting)
{
    struct outcome outcome = {0};
    struct world *world = memory_new_zeroed(1, sizeof *world);
    world->setting = setting;
    handshake_pace_init(&world->pace);
    for (uint32_t i = 0; i < setting.threads; i++) {
        handshake_queue_init(&world->queues[i]);
        handshake_share_init(&world->shares[i], &world->queues[i]);
    }
    for (uint64_t now_ms = 1; now_ms <= RUN_MS; now_ms++) {
        for (uint32_t i = 0; i < setting.threads; i++) {
            bool counts = try_to_begin(world, i, now_ms) && now_ms > RUN_MS - 1000;
            outcome.last_second[i] += counts;
            outcome.last_second_total += counts;
        }
        outcome.unfinished_max =
            MAX(outcome.unfinished_max, world->begun_count - world->ended_count);
        serve(world, now_ms);
    }
    for (uint32_t i = 0; i < setting.threads; i++)
        handshake_queue_close(&world->queues[i]);
    free(world);
    return outcome;
}

static void test_unfinished_handshakes_stay_few_and_keep_the_servers_busy(void **state)
{
    enum { MOST = HANDSHAKE_PACE_FROM + 2 * THREADS_MAX };
    (void)state;
    const struct setting mutant = {.threads = 2, .server_rate = 1000, .is_mutant = true};
    assert_true(run(mutant).unfinished_max > MOST);
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++) {
        uint64_t random = seed;
        struct setting setting = {.threads = 1 + random_below(&random, THREADS_MAX)};
        setting.server_rate = PACE + 50 + random_below(&random, 3000);
        setting.latency_ms = random_below(&random, 100);
        struct outcome outcome = run(setting);
        uint32_t possible = MIN(setting.server_rate, 1000 * setting.threads);
        assert_true(outcome.unfinished_max <= MOST + setting.threads * setting.latency_ms);
        assert_true(outcome.last_second_total >= possible - possible / 20);
    }
}

static void test_each_thread_gets_its_part_of_the_pace_at_slow_servers(void **state)
{
    enum { SLOWEST = 110 };
    (void)state;
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++) {
        uint64_t random = seed;
        struct setting setting = {.threads = 1 + random_below(&random, THREADS_MAX)};
        setting.server_rate = SLOWEST + random_below(&random, PACE - SLOWEST);
        struct outcome outcome = run(setting);
        assert_true(outcome.last_second_total <= 2 * PACE);
        for (uint32_t i = 0; i < setting.threads; i++)
            assert_true(outcome.last_second[i] >= PACE / setting.threads * 9 / 10);
    }
}

static void test_handshakes_that_hang_do_not_slow_the_others(void **state)
{
    (void)state;
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++) {
        uint64_t random = seed;
        struct setting setting = {.threads = 1 + random_below(&random, THREADS_MAX),
                                  .server_rate = 10000};
        setting.hanging = random_below(&random, 2 * setting.threads * RUN_MS);
        assert_int_equal(run(setting).last_second_total, 1000 * setting.threads);
    }
}

static void test_a_few_late_handshakes_hardly_slow_the_others(void **state)
{
    (void)state;
    const struct setting setting = {.threads = 4, .server_rate = 5};
    assert_true(run(setting).last_second_total >= 3600);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unfinished_handshakes_stay_few_and_keep_the_servers_busy),
        cmocka_unit_test(test_each_thread_gets_its_part_of_the_pace_at_slow_servers),
        cmocka_unit_test(test_handshakes_that_hang_do_not_slow_the_others),
        cmocka_unit_test(test_a_few_late_handshakes_hardly_slow_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
