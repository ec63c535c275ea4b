/* pipeline_fixture.h - one pipeline, driven event by event at a fixed time. */
#ifndef POSTOFFICE_TESTS_PIPELINE_FIXTURE_H
#define POSTOFFICE_TESTS_PIPELINE_FIXTURE_H

#include "src/delivery/pipeline/pipeline.h"

enum { NOW_MS = 1000000, FIXTURE_MESSAGES = 8 };

struct pipeline_fixture {
    struct pipeline *pipeline;
    struct pipeline_effects effects; /* Of the last step. */
    struct shared_message *messages[FIXTURE_MESSAGES];
    uint32_t message_count;
};

/* Returns a publisher that may have four requests in flight, has examined the positions below
 * `next`, and whose topic ends at `last`. */
struct pipeline_view view_of_publisher(uint64_t next, uint64_t last);

void fixture_open(struct pipeline_fixture *fixture, const struct pipeline_view *view);
void fixture_close(struct pipeline_fixture *fixture);

/* Returns a message that belongs to the fixture. */
struct prefetched fixture_message(struct pipeline_fixture *fixture, uint64_t position,
                                  uint32_t attempts);
struct prefetched fixture_payload(struct pipeline_fixture *fixture, uint64_t position,
                                  size_t bytes);

void fixture_step(struct pipeline_fixture *fixture);
/* Steps after new messages were read. */
void fixture_feed(struct pipeline_fixture *fixture, const struct prefetched *messages,
                  uint32_t count);
/* A grant, intent or the outcomes of the last step were applied. */
void fixture_apply(struct pipeline_fixture *fixture, enum pipeline_command command, int code);
/* Returns the token of the next request, which must be for this position. */
uint64_t fixture_send(struct pipeline_fixture *fixture, uint64_t position);
/* Expects that nothing can be sent. */
void fixture_sends_nothing(struct pipeline_fixture *fixture);
bool fixture_report(struct pipeline_fixture *fixture, uint64_t token, enum target_end end,
                    enum attempt_class class, uint16_t status);

#endif
