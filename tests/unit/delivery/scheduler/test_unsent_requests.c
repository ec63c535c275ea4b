/* A rate limit is found although some requests never go out: a Retry-After stops those that are still
 * connecting. */
#include "tests/unit/delivery/world.h"

#include "storage/model/options.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { REQUESTS_MAX = 64, CONNECT_MS = 6, MINUTE_MS = 60 * 1000 };

static struct timed_receiver receiver;
static uint32_t connecting_percent;
static struct request {
    uint64_t token;
    uint64_t position;
    bool is_connecting;
    struct timed_answer answer; /* Its time is that of the next step. */
} requests[REQUESTS_MAX];
static uint32_t count;

static void port_send(void *context, const struct delivery_send *send)
{
    struct world *world = context;
    struct request request = {.token = send->token,
                              .position = send->shared->position,
                              .is_connecting = world_random(world, 100) < connecting_percent,
                              .answer.at_ms = world->now_ms + CONNECT_MS};
    if (!request.is_connecting)
        request.answer = timed_receiver_take(&receiver, request.position, world->now_ms);
    assert_true(count < REQUESTS_MAX);
    requests[count++] = request;
}

static void port_ignore(void *context, uint32_t publisher_id)
{
    (void)context;
    (void)publisher_id;
}

/* Returns whether the request has ended. */
static bool advance(struct world *world, struct request *request)
{
    struct timed_answer *answer = &request->answer;
    uint64_t now_ms = world->now_ms;
    if (now_ms < answer->at_ms)
        return false;
    if (request->is_connecting && scheduler_admit(world->scheduler, 1, request->token, now_ms)) {
        request->is_connecting = false;
        *answer = timed_receiver_take(&receiver, request->position, now_ms);
        return false;
    }
    answer->attempt.started_ms = now_ms - answer->attempt.duration_ms;
    const struct target_result result = {
        .publisher_id = 1,
        .token = request->token,
        .attempt = &answer->attempt,
        .end = request->is_connecting ? TARGET_NOT_SENT : TARGET_ATTEMPTED,
        .hold_until_ms = answer->retry_after_ms == 0 ? 0 : now_ms + answer->retry_after_ms};
    scheduler_report(world->scheduler, &result, now_ms);
    return true;
}

static void run_for(struct world *world, uint64_t ms)
{
    for (uint64_t end_ms = world->now_ms + ms; world->now_ms < end_ms;) {
        uint32_t kept = 0;
        world_run_for(world, 2);
        for (uint32_t i = 0; i < count; i++)
            if (!advance(world, &requests[i]))
                requests[kept++] = requests[i];
        count = kept;
    }
}

static void test_a_request_that_is_not_sent_does_not_count_as_taken(void **state)
{
    static const struct delivery_port port = {
        .send = port_send, .recall = port_ignore, .cancel = port_ignore};
    uint32_t taken = 0, refused = 0;
    (void)state;
    for (uint32_t seed = 1; seed <= 12; seed++) {
        struct world world;
        struct publisher_options options;
        receiver = (struct timed_receiver){.line_ms = 2,
                                           .timeout_ms = MINUTE_MS,
                                           .refusal = seed % 2 ? 429 : 503,
                                           .says_retry_after = true,
                                           .rate = 1,
                                           .burst = 10};
        connecting_percent = 5 + 2 * seed;
        count = 0;
        world_open(&world, seed);
        world.steady = true;
        world.target = &port;
        world_crash(&world);
        world_topic(&world);
        publisher_options_init(&options);
        publisher_options_reset_in_flight(&options);
        world_publisher_with(&world, TOPIC, &options);
        world_publish(&world, TOPIC, 300);
        run_for(&world, MINUTE_MS / 2);
        receiver.taken = receiver.refused = 0;
        run_for(&world, 2 * MINUTE_MS);
        assert_in_range(receiver.taken, 100, 131);
        taken += receiver.taken;
        refused += receiver.refused;
        world_close(&world);
    }
    /* Twice the law's bound: a request that is still connecting when its run ends counts as taken. */
    assert_in_range(refused, 0, taken / 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_request_that_is_not_sent_does_not_count_as_taken),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
