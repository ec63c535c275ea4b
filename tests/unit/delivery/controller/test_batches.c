/* A quota of Pub/Sub refuses whole requests, each with many messages. */
#include "src/delivery/controller/controller.h"

#include "storage/model/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BATCH = 50 };

/* Sends a batch of messages that were all refused at `tried_ms`, and returns its verdict. */
static enum verdict send_batch(struct controller *controller, uint16_t status, uint32_t holds,
                               uint64_t tried_ms, uint64_t now_ms)
{
    const struct attempt attempt = {.class = status == 200 ? ATTEMPT_OK : ATTEMPT_HTTP_4XX,
                                    .status = status};
    struct controller_message messages[BATCH];
    struct publisher_options options;
    publisher_options_init(&options);
    options.type = PUBLISHER_PUBSUB;
    options.chunk_size = BATCH;
    for (uint32_t i = 0; i < BATCH; i++)
        messages[i] = (struct controller_message){
            .request = {.number = pace_sent(&controller->pace, now_ms), .sent_ms = now_ms},
            .past.holds = holds,
            .past.tried_ms = tried_ms};
    for (uint32_t i = 0; i < BATCH; i++) {
        const struct target_result result = {
            .attempt = &attempt, .follows = i > 0, .rest = BATCH - 1 - i};
        (void)controller_judge(controller, &options, &messages[i], &result, 0, now_ms + 1);
    }
    return controller->verdict;
}

static void test_no_message_of_a_refused_batch_counts_as_taken(void **state)
{
    struct controller controller = {0};
    (void)state;
    send_batch(&controller, 429, 0, 0, 10000);
    send_batch(&controller, 429, 0, 0, 10500);
    send_batch(&controller, 200, 0, 0, 11000);
    send_batch(&controller, 429, 0, 0, 12000);
    assert_in_range(controller.pace.base, BATCH / 2 - 3, BATCH / 2);
}

static void test_a_batch_that_is_refused_while_others_arrive_uses_no_attempt(void **state)
{
    struct controller controller = {0};
    uint32_t holds = 0;
    (void)state;
    for (uint64_t now_ms = 10000; now_ms < 100000; now_ms += 1000) {
        send_batch(&controller, 200, 0, 0, now_ms - 500);
        assert_int_equal(send_batch(&controller, 429, holds, now_ms - 1000, now_ms),
                         VERDICT_SLOWER);
        holds = controller.is_held ? holds + 1 : 0;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_message_of_a_refused_batch_counts_as_taken),
        cmocka_unit_test(test_a_batch_that_is_refused_while_others_arrive_uses_no_attempt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
