#include "pipeline_fixture.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

struct pipeline_view view_of_publisher(uint64_t next, uint64_t last)
{
    return (struct pipeline_view){.publisher = {.id = 1,
                                                .topic_id = 1,
                                                .options = {.target = slice_text("http://a/"),
                                                            .retry_seconds = 30,
                                                            .retry_seconds_max = 60,
                                                            .max_in_flight = 4,
                                                            .max_attempts = 9}},
                                  .next = next,
                                  .last_position = last};
}

void fixture_open(struct pipeline_fixture *fixture, const struct pipeline_view *view)
{
    *fixture = (struct pipeline_fixture){.pipeline = pipeline_new(view, 1)};
}

void fixture_close(struct pipeline_fixture *fixture)
{
    for (uint32_t i = 0; i < fixture->message_count; i++)
        shared_message_unref(fixture->messages[i]);
    pipeline_free(fixture->pipeline);
}

struct prefetched fixture_payload(struct pipeline_fixture *fixture, uint64_t position, size_t bytes)
{
    uint8_t *payload = memory_new_zeroed(1, bytes);
    const struct message message = {.id = position, .payload = slice_of(payload, bytes)};
    struct shared_message *shared = shared_message_new(position, &message);
    assert_in_range(fixture->message_count, 0, FIXTURE_MESSAGES - 1);
    fixture->messages[fixture->message_count++] = shared;
    free(payload);
    return (struct prefetched){.position = position, .examined = 1, .shared = shared};
}

struct prefetched fixture_message(struct pipeline_fixture *fixture, uint64_t position,
                                  uint32_t attempts)
{
    struct prefetched message = fixture_payload(fixture, position, 1);
    message.attempts = attempts;
    return message;
}

void fixture_step(struct pipeline_fixture *fixture)
{
    pipeline_step(fixture->pipeline, NOW_MS, &fixture->effects);
}

void fixture_feed(struct pipeline_fixture *fixture, const struct prefetched *messages,
                  uint32_t count)
{
    pipeline_take_feed(fixture->pipeline, 0, messages, count, NOW_MS);
    fixture_step(fixture);
}

void fixture_apply(struct pipeline_fixture *fixture, enum pipeline_command command, int code)
{
    const struct pipeline_effects *effects = &fixture->effects;
    uint32_t batch = effects->grant_batch;
    uint32_t count = effects->grant.open_count;
    if (command == PIPELINE_INTENT) {
        batch = effects->intent_batch;
        count = effects->intent_count;
    } else if (command == PIPELINE_OUTCOMES) {
        batch = effects->outcome_batch;
        count = effects->outcome_count;
    }
    pipeline_applied(fixture->pipeline, command, batch, code, code == 0 ? count : 0, NOW_MS);
}

uint64_t fixture_send(struct pipeline_fixture *fixture, uint64_t position)
{
    struct delivery_send send;
    assert_true(pipeline_dispatch(fixture->pipeline, NOW_MS, &send));
    assert_int_equal(send.shared->position, position);
    return send.token;
}

void fixture_sends_nothing(struct pipeline_fixture *fixture)
{
    struct delivery_send send;
    assert_false(pipeline_dispatch(fixture->pipeline, NOW_MS, &send));
}

bool fixture_report(struct pipeline_fixture *fixture, uint64_t token, enum target_end end,
                    enum attempt_class class, uint16_t status)
{
    const struct attempt attempt = {.class = class, .status = status};
    const struct target_result result = {.token = token, .end = end, .attempt = &attempt};
    return pipeline_report(fixture->pipeline, &result, NOW_MS);
}
