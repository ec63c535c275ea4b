#include "traffic.h"

#include "base/memory.h"
#include "event_queue.h"
#include "src/delivery/common/backoff.h"
#include "tests/sim/dice.h"

#include <stdlib.h>

void traffic_add(struct traffic *traffic, uint64_t published_ms, uint16_t status)
{
    traffic->messages = memory_grow(traffic->messages, &traffic->capacity, traffic->count,
                                    sizeof *traffic->messages);
    traffic->messages[traffic->count++] =
        (struct traffic_message){.published_ms = published_ms, .status = status};
}

struct timed_answer traffic_answer(const struct traffic *traffic, uint64_t index, uint64_t now_ms)
{
    struct timed_receiver receiver = traffic->receiver;
    struct dice dice = {index};
    receiver.random = dice_bits(&dice);
    receiver.rejection = traffic->messages[index].status;
    receiver.is_down = receiver.rejection != 200;
    return timed_receiver_take(&receiver, index, now_ms);
}

/* ---- The plain sender ---- */

/* The id of an event is the index of its message. */
struct plain_sender {
    struct traffic *traffic;
    const struct publisher_options *options;
    uint32_t stride;            /* From a message to the one that waits for it. */
    struct event_queue untried; /* Those that the order allows. */
    struct event_queue retries;
    struct event_queue answers;
    uint32_t *attempts;
    struct dice dice;
};

static void plan(struct event_queue *queue, uint64_t index, uint64_t at_ms)
{
    event_queue_push(queue,
                     (struct trial_event){.at_ms = at_ms, .id = index, .order = (uint32_t)index});
}

static void allow(struct plain_sender *sender, uint64_t index)
{
    if (index < sender->traffic->count)
        plan(&sender->untried, index, sender->traffic->messages[index].published_ms);
}

static uint64_t next_ms(const struct event_queue *queue)
{
    return queue->count > 0 ? event_queue_first_ms(queue) : UINT64_MAX;
}

static void send_first(struct plain_sender *sender, struct event_queue *queue, uint64_t now_ms)
{
    uint64_t index = event_queue_pop(queue).id;
    plan(&sender->answers, index, traffic_answer(sender->traffic, index, now_ms).at_ms);
    if (sender->traffic->messages[index].status == 200)
        sender->traffic->messages[index].plain_ms = now_ms;
}

static void take_answer(struct plain_sender *sender, uint64_t now_ms)
{
    const struct publisher_options *options = sender->options;
    uint64_t index = event_queue_pop(&sender->answers).id;
    if (sender->traffic->messages[index].status == 200)
        allow(sender, index + sender->stride);
    else
        plan(&sender->retries, index,
             now_ms + backoff_ms(options->retry_seconds, options->retry_seconds_max,
                                 ++sender->attempts[index], dice_bits(&sender->dice)));
}

/* Does one thing, or returns the time of the next one. */
static uint64_t step(struct plain_sender *sender, uint64_t now_ms)
{
    bool has_room = sender->answers.count < sender->options->max_in_flight;
    uint64_t answer_ms = next_ms(&sender->answers);
    uint64_t retry_ms = has_room ? next_ms(&sender->retries) : UINT64_MAX;
    uint64_t untried_ms = has_room ? next_ms(&sender->untried) : UINT64_MAX;
    uint64_t send_ms = retry_ms < untried_ms ? retry_ms : untried_ms;
    if (answer_ms <= now_ms)
        take_answer(sender, now_ms);
    else if (send_ms <= now_ms)
        send_first(sender, retry_ms <= now_ms ? &sender->retries : &sender->untried, now_ms);
    else
        return answer_ms < send_ms ? answer_ms : send_ms;
    return now_ms;
}

void traffic_send_plainly(struct traffic *traffic, const struct publisher_options *options,
                          uint32_t keys, uint64_t until_ms)
{
    struct plain_sender sender = {.traffic = traffic,
                                  .options = options,
                                  .stride = traffic->count,
                                  .attempts = memory_new_zeroed(traffic->count, sizeof(uint32_t))};
    if (options->ordering != ORDERING_NONE)
        sender.stride = options->ordering == ORDERING_STRICT ? 1 : keys;
    for (uint32_t index = 0; index < sender.stride; index++)
        allow(&sender, index);
    for (uint64_t now_ms = 0; now_ms < until_ms;)
        now_ms = step(&sender, now_ms);
    free(sender.untried.events);
    free(sender.retries.events);
    free(sender.answers.events);
    free(sender.attempts);
}
