/* Filled templates are bounded together, in memory and in each turn, and silent targets leave memory
 * for healthy ones. The real scheduler serves customers that are generated from a seed. */
#include "src/delivery/pull/pull_queue.h"
#include "storage/model/options.h"
#include "tests/unit/delivery/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    SEEDS = 12,
    CUSTOMERS = 3,
    ENDPOINTS = 20,
    MESSAGES = 20,
    HELD_MAX = WORLD_PUBLISHERS * 16,
    TICK_MS = 50
};

struct run {
    struct world world;
    bool hides_sizes; /* The rule is off. */
    size_t sizes[WORLD_PUBLISHERS];
    uint32_t answers_left[WORLD_PUBLISHERS];
    struct target_result held[HELD_MAX];
    uint32_t held_count;
    size_t bytes;
    size_t peak_bytes;
};

static void port_send(void *world, const struct delivery_send *send)
{
    static const struct attempt ok = {.class = ATTEMPT_OK, .status = 200};
    struct run *run = container_of(world, struct run, world);
    size_t size = run->sizes[send->publisher_id];
    *send->ret_filled_bytes = run->hides_sizes ? 0 : size;
    run->held[run->held_count++] = (struct target_result){.publisher_id = send->publisher_id,
                                                          .token = send->token,
                                                          .attempt = &ok,
                                                          .filled_bytes = *send->ret_filled_bytes};
    run->bytes += size;
    run->peak_bytes = run->bytes > run->peak_bytes ? run->bytes : run->peak_bytes;
}

static void release(struct run *run, uint32_t index)
{
    run->bytes -= run->sizes[run->held[index].publisher_id];
    run->held[index] = run->held[--run->held_count];
}

static void port_cancel(void *world, uint32_t publisher_id)
{
    struct run *run = container_of(world, struct run, world);
    for (uint32_t i = run->held_count; i-- > 0;)
        if (run->held[i].publisher_id == publisher_id)
            release(run, i);
}

static void run_for(struct run *run, uint32_t ms)
{
    for (; ms > 0; ms -= TICK_MS) {
        for (uint32_t i = run->held_count; i-- > 0;) {
            if (run->answers_left[run->held[i].publisher_id] == 0)
                continue;
            run->answers_left[run->held[i].publisher_id]--;
            scheduler_report(run->world.scheduler, &run->held[i], run->world.now_ms);
            release(run, i);
        }
        size_t before = run->bytes;
        world_apply(&run->world);
        world_run(&run->world);
        assert_true(run->hides_sizes ||
                    run->bytes <= before + BOUND_TURN_BYTES + BOUND_FILLED_TEMPLATE);
        world_run_for(&run->world, TICK_MS);
    }
}

static uint32_t add_endpoint(struct run *run, uint32_t topic_id, uint32_t answers)
{
    const struct publisher_options options = {.max_in_flight = 16,
                                              .body_template = slice_text("1")};
    uint32_t id = world_publisher_with(&run->world, topic_id, &options);
    run->sizes[id] = world_random(&run->world, 4) > 0
                         ? BOUND_FILLED_TEMPLATE
                         : 1 + world_random(&run->world, BOUND_FILLED_TEMPLATE);
    run->answers_left[id] = answers;
    return id;
}

static struct run *run_new(uint64_t seed, bool hides_sizes)
{
    static const struct delivery_port port = {.send = port_send, .cancel = port_cancel};
    struct run *run = memory_new_zeroed(1, sizeof *run);
    struct world *world = &run->world;
    run->hides_sizes = hides_sizes;
    world_open_with(world, seed, 8 * HELD_MAX);
    world->steady = true;
    world->target = &port;
    world_crash(world);
    return run;
}

/* Returns the most memory that was in use. */
static size_t serve_customers(uint64_t seed, bool hides_sizes)
{
    struct run *run = run_new(seed, hides_sizes);
    struct world *world = &run->world;
    for (int i = 0; i < CUSTOMERS; i++) {
        uint32_t topic_id = world_topic(world);
        uint32_t answers = (uint32_t)world_random(world, 3);
        for (int k = 0; k < ENDPOINTS; k++)
            add_endpoint(run, topic_id, answers);
        world_publish(world, topic_id, MESSAGES);
        run_for(run, 500);
    }
    uint32_t topic_id = world_topic(world);
    uint32_t healthy = add_endpoint(run, topic_id, UINT32_MAX);
    world_publish(world, topic_id, MESSAGES);
    run_for(run, 2 * MESSAGES * TICK_MS);
    assert_int_equal(world_counts(world, healthy).delivered, MESSAGES);

    /* Those that have waited get the memory of those that are deleted. */
    for (uint32_t id = 1; id < healthy - 2; id++)
        world_delete(world, id);
    run_for(run, 1000);
    assert_true(run->held_count >= 15);
    size_t peak_bytes = run->peak_bytes;
    world_close(world);
    free(run);
    return peak_bytes;
}

static void test_silent_targets_neither_fill_the_memory_nor_stop_a_healthy_one(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        assert_true(serve_customers(seed, false) <= BOUND_FILLED_TEMPLATES);
    assert_true(serve_customers(1, true) > BOUND_FILLED_TEMPLATES);
}

/* Answers one request at a time, so that the others keep their memory. */
static void answer_slowly(struct run *run, uint32_t count)
{
    for (; count > 0; count--) {
        if (run->held_count > 0) {
            uint32_t index = (uint32_t)world_random(&run->world, run->held_count);
            scheduler_report(run->world.scheduler, &run->held[index], run->world.now_ms);
            release(run, index);
        }
        run_for(run, TICK_MS);
    }
}

static void test_a_new_publisher_does_not_wait_for_the_backlogs_of_busy_ones(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct run *run = run_new(seed, false);
        struct world *world = &run->world;
        uint32_t topic_id = world_topic(world);
        for (uint64_t busy = 6 + world_random(world, ENDPOINTS); busy > 0; busy--)
            add_endpoint(run, topic_id, 1);
        world_publish(world, topic_id, 5 * MESSAGES);
        answer_slowly(run, MESSAGES);
        uint32_t first = add_endpoint(run, topic_id, UINT32_MAX);
        for (int i = 1; i < ENDPOINTS; i++)
            add_endpoint(run, topic_id, UINT32_MAX);
        answer_slowly(run, 5 * MESSAGES);
        for (uint32_t id = first; id < first + ENDPOINTS; id++)
            assert_true(world_counts(world, id).delivered > 0);
        world_close(world);
        free(run);
    }
}

/* ---- Pull ---- */

struct polled {
    struct pull_queue *queue;
    uint32_t filled;
    uint32_t plain;
};

static bool on_wake(void *context, uint32_t publisher_id)
{
    (void)context;
    (void)publisher_id;
    return true;
}

static bool on_allows(void *context, struct pull_request *request)
{
    return on_wake(context, request->publisher_id);
}

static void on_answer(void *context, struct pull_answer *answer)
{
    struct polled *polled = context;
    struct pull_request *request;
    while ((request = pull_queue_peek(polled->queue, answer)) != NULL) {
        assert_true(pull_queue_fetch(polled->queue, answer, request, answer->now_ms));
        pull_queue_count_filling(polled->queue, request->has_template ? BOUND_FILLED_TEMPLATE : 0);
        polled->filled += request->has_template;
        polled->plain += !request->has_template;
        pull_queue_remove(polled->queue, request);
    }
}

static void test_polls_fill_templates_over_several_turns_and_others_do_not_wait(void **state)
{
    enum { POLLS = 13, A_TURN = BOUND_TURN_BYTES / BOUND_FILLED_TEMPLATE, NOW_MS = 5000 };
    struct pull_request requests[POLLS];
    struct polled polled = {0};
    const struct pull_events events = {&polled, on_wake, on_allows, NULL, on_answer};
    const struct pull_poll poll = {.name = slice_text("w"), .max = 1, .wait_seconds = 25};
    (void)state;
    polled.queue = pull_queue_new(&events, POLLS, 1);
    for (uint32_t id = 1; id <= POLLS; id++) {
        const struct publisher_options options = {
            .target = slice_text("pull://w/"), .body_template = slice_text(id < POLLS ? "1" : "")};
        const struct delivery_send send = {.epoch = 1, .publisher_id = id, .options = &options};
        (void)pull_queue_demand(polled.queue, id, &options, slice_text("t"), NOW_MS);
        pull_queue_add(polled.queue, &requests[id - 1], &send, NOW_MS);
        assert_int_equal(pull_queue_poll(polled.queue, &poll, id, NOW_MS), 0);
    }
    for (uint32_t turn = 1; turn <= POLLS / A_TURN; turn++) {
        pull_queue_run(polled.queue, NOW_MS + turn);
        assert_int_equal(polled.filled, turn * A_TURN);
        assert_int_equal(polled.plain, 1);
    }
    pull_queue_free(polled.queue);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silent_targets_neither_fill_the_memory_nor_stop_a_healthy_one),
        cmocka_unit_test(test_a_new_publisher_does_not_wait_for_the_backlogs_of_busy_ones),
        cmocka_unit_test(test_polls_fill_templates_over_several_turns_and_others_do_not_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
