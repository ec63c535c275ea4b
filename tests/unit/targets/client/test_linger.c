/* The laws of lingering connections, in simulated time, for servers that are generated from a seed. */
#include "src/targets/client/linger.h"

#include "src/targets/client/keep_alive.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SEEDS = 60, STEP_MS = 250, HOURS = 2, RUN_MS = HOURS * 3600 * 1000, PLACES = 40 };

/* The rules that can be switched off. */
enum rule { RULE_NONE, RULE_MARK, RULE_PAUSE };

struct server {
    uint64_t random;
    uint32_t timeout_ms;
    uint32_t spread_ms; /* Each connection's timeout is up to so much longer. */
    uint32_t round_trip_ms;
    uint32_t gap_ms; /* Between requests, on average. */
    enum rule without;

    struct lingering linger;
    struct idle {
        uint64_t since_ms;  /* 0: the place is free. */
        uint64_t closed_ms; /* When the server's close arrives. */
    } idle[PLACES];
    uint32_t requests;
    uint32_t handshakes;
    uint32_t lost; /* On connections that have lingered. */
};

static void check(struct server *server, struct idle *idle, uint64_t now_ms)
{
    if (idle->closed_ms <= now_ms) {
        linger_note_closed(&server->linger, idle->since_ms, idle->closed_ms);
        idle->since_ms = 0;
    } else if (linger_keeps(&server->linger, idle->since_ms, now_ms)) {
        assert_true(now_ms - idle->since_ms < 52 * 1000);
        linger_note_open(&server->linger, idle->since_ms, now_ms);
    } else if (now_ms > idle->since_ms + KEEP_ALIVE_MS) {
        idle->since_ms = 0;
    }
}

static void send_request(struct server *server, uint64_t now_ms)
{
    struct idle *idle = server->idle;
    struct idle *unused = server->idle;
    for (struct idle *each = server->idle; each < server->idle + PLACES; each++) {
        idle = each->since_ms > idle->since_ms ? each : idle;
        unused = each->since_ms == 0 ? each : unused;
    }
    bool lingers = now_ms > idle->since_ms + KEEP_ALIVE_MS;
    bool is_allowed =
        server->without == RULE_MARK || linger_allows(&server->linger, idle->since_ms, now_ms);
    server->requests++;
    if (idle->since_ms == 0 || (lingers && !is_allowed)) {
        server->handshakes++;
        idle = unused;
    } else if (lingers && now_ms + server->round_trip_ms >= idle->closed_ms) {
        server->lost++;
        if (server->without != RULE_PAUSE)
            linger_pause(&server->linger, now_ms);
    }
    idle->since_ms = now_ms;
    idle->closed_ms =
        now_ms + server->timeout_ms + random_below(&server->random, server->spread_ms + 1);
}

static void run(struct server *server)
{
    for (uint64_t now_ms = 1; now_ms < RUN_MS; now_ms += STEP_MS) {
        for (struct idle *idle = server->idle; idle < server->idle + PLACES; idle++)
            if (idle->since_ms != 0)
                check(server, idle, now_ms);
        if (random_below(&server->random, server->gap_ms) < STEP_MS)
            send_request(server, now_ms);
    }
}

/* Returns the most requests that one server has lost. */
static uint32_t most_lost(uint32_t spread_ms, enum rule without)
{
    uint32_t most = 0;
    for (uint64_t seed = random_seed(1), i = 0; i < SEEDS; i++) {
        struct server server = {.random = seed + i, .spread_ms = spread_ms, .without = without};
        server.timeout_ms = 1000 + random_below(&server.random, i % 2 == 0 ? 9000 : 70000);
        server.round_trip_ms = random_below(&server.random, 500);
        server.gap_ms = 1000 + random_below(&server.random, 30000);
        run(&server);
        most = server.lost > most ? server.lost : most;
    }
    return most;
}

static void test_no_request_meets_a_close_whose_time_varies_by_a_second(void **state)
{
    (void)state;
    assert_int_equal(most_lost(1000, RULE_NONE), 0);
    assert_true(most_lost(1000, RULE_MARK) > 0);
}

static void test_a_server_that_closes_at_random_loses_one_request_an_hour_at_most(void **state)
{
    (void)state;
    assert_in_range(most_lost(30000, RULE_NONE), 1, HOURS);
    assert_true(most_lost(30000, RULE_PAUSE) > HOURS);
}

static void test_a_patient_server_needs_few_handshakes(void **state)
{
    struct server server = {.random = random_seed(1), .timeout_ms = 60000, .gap_ms = 15000};
    (void)state;
    run(&server);
    assert_in_range(server.handshakes, 1, server.requests / 10);
}

static void test_an_earlier_close_lowers_the_mark(void **state)
{
    struct lingering linger = {0};
    (void)state;
    linger_note_open(&linger, 0, 40000);
    linger_note_closed(&linger, 50000, 55000);
    assert_true(linger_allows(&linger, 60000, 63500));
    assert_false(linger_allows(&linger, 60000, 63501));
}

static void test_a_failure_ends_only_the_idle_ones_and_shortens_no_pause(void **state)
{
    struct lingering linger = {0};
    (void)state;
    linger_note_open(&linger, 0, 40000);
    linger_note_failure(&linger, 50000);
    assert_false(linger_keeps(&linger, 50000, 53000));
    assert_true(linger_allows(&linger, 50001, 53000));
    linger_pause(&linger, 60000);
    linger_note_failure(&linger, 70000);
    assert_false(linger_keeps(&linger, 3659999, 3663000));
    assert_true(linger_keeps(&linger, 3660000, 3663000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_request_meets_a_close_whose_time_varies_by_a_second),
        cmocka_unit_test(test_a_server_that_closes_at_random_loses_one_request_an_hour_at_most),
        cmocka_unit_test(test_a_patient_server_needs_few_handshakes),
        cmocka_unit_test(test_an_earlier_close_lowers_the_mark),
        cmocka_unit_test(test_a_failure_ends_only_the_idle_ones_and_shortens_no_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
