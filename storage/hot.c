/* The open set is a sorted array: at most BOUND_OPEN_POSITIONS, written as a
 * whole, and looked up by position for every outcome. */
#include "storage/hot.h"

#include "base/error.h"
#include "base/memory.h"
#include "storage/model/attempt.h"

#include <assert.h>
#include <stdlib.h>

/* Copies the start of the attempt's response into *text, where it may be already, and drops
 * its headers. */
static void own_response(struct attempt *attempt, uint8_t **text)
{
    size_t length = attempt->response.length;
    if (length > BOUND_RESPONSE_KEPT_OLD)
        length = BOUND_RESPONSE_KEPT_OLD;
    if (length > 0 && *text == NULL)
        *text = memory_new(BOUND_RESPONSE_KEPT_OLD);
    if (length > 0)
        memmove(*text, attempt->response.data, length);
    attempt->response = length > 0 ? slice_of(*text, length) : slice_of("", 0);
    attempt->headers = slice_of(NULL, 0);
}

void hot_close(struct hot *hot)
{
    free(hot->open);
    free(hot->last_error_text);
    free(hot->circuit_text);
    *hot = (struct hot){0};
}

static void open_position_serialize(struct serializer *s,
                                    struct open_position *open)
{
    bool has_key = open->key != 0;
    serialize_u64(s, &open->position);
    serialize_u32(s, &open->attempt);
    SERIALIZE_FLAGS(s, &open->doubt, &open->ordered, &open->recorded, &has_key);
    if (has_key)
        serialize_u64(s, &open->key);
}

static void open_set_serialize(struct serializer *s, struct hot *hot)
{
    serialize_u32(s, &hot->open_count);
    if (s->in != NULL && hot->open_count > 0) {
        serialize_check(s, hot->open_count <= BOUND_OPEN_POSITIONS);
        if (serializer_result(s) != 0)
            return;
        hot->open = memory_new_zeroed(hot->open_count, sizeof *hot->open);
        hot->open_capacity = hot->open_count;
    }
    for (uint32_t i = 0; i < hot->open_count; i++) {
        open_position_serialize(s, &hot->open[i]);
        serialize_check(s, i == 0 || hot->open[i - 1].position <
                                         hot->open[i].position);
    }
}

static void hot_serialize(struct serializer *s, struct hot *hot)
{
    serialize_u64(s, &hot->start);
    serialize_u64(s, &hot->start_count);
    serialize_u64(s, &hot->next);
    serialize_u64(s, &hot->passed);
    serialize_u64(s, &hot->ahead);
    serialize_u64(s, &hot->delivered);
    serialize_u64(s, &hot->filtered);
    serialize_u64(s, &hot->dead);
    serialize_u64(s, &hot->discarded);
    serialize_u64(s, &hot->ambiguous);
    serialize_u64(s, &hot->retrying);
    serialize_u64(s, &hot->parked);
    serialize_u64(s, &hot->ordered_waits);
    serialize_u64(s, &hot->ordered_stuck);
    serialize_u64(s, &hot->throttled_until_ms);
    serialize_u64(s, &hot->last_delivered_ms);
    serialize_u64(s, &hot->last_error_ms);
    if (hot->last_error_ms != 0)
        attempt_serialize(s, &hot->last_error);
    circuit_serialize(s, &hot->circuit);
    open_set_serialize(s, hot);
}
DEFINE_ENCODER(hot_encode, struct hot, hot_serialize)

int hot_decode(struct slice content, struct hot *ret_hot)
{
    struct decoder in = decoder_of(content);
    struct serializer s = {.in = &in};
    *ret_hot = (struct hot){0};
    hot_serialize(&s, ret_hot);
    int rc = serializer_end(&s);
    if (rc != 0) {
        hot_close(ret_hot);
        return rc;
    }
    own_response(&ret_hot->last_error, &ret_hot->last_error_text);
    own_response(&ret_hot->circuit.error, &ret_hot->circuit_text);
    return 0;
}

uint64_t hot_entered(const struct hot *hot, uint64_t topic_messages)
{
    return topic_messages - hot->start_count;
}

uint64_t hot_backlog(const struct hot *hot, uint64_t topic_messages)
{
    return hot_entered(hot, topic_messages) - hot->passed - hot->ahead +
           hot->open_count + hot->retrying + hot->parked;
}

/* The index of the first open position at or above `position`. */
static uint32_t open_index(const struct hot *hot, uint64_t position)
{
    uint32_t low = 0;
    uint32_t high = hot->open_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (hot->open[middle].position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct open_position *hot_find(struct hot *hot, uint64_t position)
{
    uint32_t index = open_index(hot, position);
    if (index == hot->open_count || hot->open[index].position != position)
        return NULL;
    return &hot->open[index];
}

void hot_open(struct hot *hot, struct open_position position)
{
    assert(hot->open_count < BOUND_OPEN_POSITIONS);
    if (hot->open_count == hot->open_capacity) {
        uint32_t capacity = hot->open_capacity == 0 ? 2 : 2 * hot->open_count;
        hot->open = memory_resize(hot->open, capacity * sizeof *hot->open);
        hot->open_capacity = capacity;
    }
    uint32_t index = open_index(hot, position.position);
    struct open_position *place = &hot->open[index];
    memmove(place + 1, place, (hot->open_count - index) * sizeof *place);
    *place = position;
    hot->open_count++;
}

void hot_shut(struct hot *hot, struct open_position *open)
{
    size_t behind = (size_t)(hot->open + hot->open_count - (open + 1));
    memmove(open, open + 1, behind * sizeof *open);
    hot->open_count--;
}

void hot_set_error(struct hot *hot, uint64_t time_ms,
                   const struct attempt *attempt)
{
    hot->last_error = *attempt;
    own_response(&hot->last_error, &hot->last_error_text);
    hot->last_error_ms = time_ms;
}

void hot_set_circuit(struct hot *hot, const struct circuit *circuit)
{
    hot->circuit = *circuit;
    own_response(&hot->circuit.error, &hot->circuit_text);
}
