/* The naive model's topics and messages: publishing and schedules. */
#include "naive.h"

#include <stdio.h>

struct command_result naive_topic_create(struct naive *naive, const char *name)
{
    struct command_result result = naive_answer(naive, 0);
    for (uint32_t id = 1; id <= naive->topic_count; id++)
        if (naive_topic(naive, id) != NULL && strcmp(naive->topics[id].name, name) == 0)
            result.code = ERR_EXISTS;
    if (result.code == 0) {
        result.id = ++naive->topic_count;
        naive->topics[result.id] = (struct naive_topic){.exists = true};
        snprintf(naive->topics[result.id].name, 8, "%s", name);
        naive_happened(naive, HISTORY_TOPIC, HISTORY_CREATED, (uint32_t)result.id);
    }
    return result;
}

struct command_result naive_topic_update(struct naive *naive,
                                         const struct command_topic_update *update)
{
    struct naive_topic *topic = naive_topic(naive, update->topic_id);
    struct command_result result = naive_answer(naive, 0);
    if (topic == NULL)
        return naive_answer(naive, ERR_NOT_FOUND);
    result.id = update->topic_id;
    if (!slice_is(update->options.name, topic->name))
        result.code = ERR_INVALID;
    if (result.code != 0)
        return result;
    topic->retention_seconds = update->options.retention_seconds;
    topic->bytes_max = update->options.max_backlog_bytes;
    topic->when_full = update->options.when_full;
    naive_happened(naive, HISTORY_TOPIC, HISTORY_CHANGED, update->topic_id);
    return result;
}

static uint32_t waiting_in(const struct naive *naive, uint32_t topic_id)
{
    uint32_t count = 0;
    for (uint64_t id = 1; id <= naive->sequence; id++)
        count += naive->messages[id].topic_id == topic_id && naive->messages[id].position == 0;
    return count;
}

struct command_result naive_topic_delete(struct naive *naive,
                                         const struct command_topic_delete *deletion)
{
    struct naive_topic *topic = naive_topic(naive, deletion->topic_id);
    struct command_result result = naive_answer(naive, 0);
    if (topic == NULL)
        return naive_answer(naive, ERR_NOT_FOUND);
    for (uint32_t id = 1; id <= naive->publisher_count; id++)
        result.count +=
            naive->publishers[id].exists && naive->publishers[id].topic_id == deletion->topic_id;
    if (!deletion->force && (result.count > 0 || waiting_in(naive, deletion->topic_id) > 0))
        return naive_answer(naive, ERR_CONFLICT);
    for (uint32_t id = 1; id <= naive->publisher_count; id++)
        if (naive->publishers[id].exists && naive->publishers[id].topic_id == deletion->topic_id)
            naive_publisher_drop(naive, id);
    for (uint64_t id = 1; id <= naive->sequence; id++)
        if (naive->messages[id].topic_id == deletion->topic_id)
            naive->messages[id].gone = true;
    topic->exists = false;
    naive_happened(naive, HISTORY_TOPIC, HISTORY_DELETED, deletion->topic_id);
    result.id = deletion->topic_id;
    return result;
}

/* ---- Positions ---- */

uint64_t naive_first_position(const struct naive *naive, uint32_t topic_id)
{
    for (uint64_t p = 1; p <= naive->sequence; p++)
        if (naive->at[p] != 0 && naive->messages[naive->at[p]].topic_id == topic_id &&
            !naive->messages[naive->at[p]].gone)
            return p;
    return 0;
}

uint64_t naive_last_position(const struct naive *naive, uint32_t topic_id)
{
    for (uint64_t p = naive->sequence; p > 0; p--)
        if (naive->at[p] != 0 && naive->messages[naive->at[p]].topic_id == topic_id)
            return p;
    return 0;
}

/* ---- Publishing ---- */

/* Returns the first of their topics that cannot take them all, or 0. */
static uint32_t full_topic(const struct naive *naive, const struct message *messages,
                           uint32_t count, uint64_t bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct naive_topic *topic = &naive->topics[messages[i].topic_id];
        if (topic->bytes_max != 0 && topic->bytes + bytes > topic->bytes_max)
            return messages[i].topic_id;
    }
    return 0;
}

struct command_result naive_messages(struct naive *naive, const struct message *messages,
                                     uint32_t count)
{
    struct command_result result = naive_answer(naive, 0);
    for (uint32_t i = 0; i < count; i++)
        if (naive_topic(naive, messages[i].topic_id) == NULL)
            return naive_answer(naive, ERR_NOT_FOUND);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += message_encoded_size(&messages[i]);
    if (full_topic(naive, messages, count, bytes) != 0)
        result.dropped = naive_make_room(naive, full_topic(naive, messages, count, bytes), bytes);
    result.topic_id = full_topic(naive, messages, count, bytes);
    if (result.topic_id != 0) {
        result.code = ERR_NO_SPACE;
        return result;
    }
    result.count = count;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t id = ++naive->sequence;
        struct naive_message *message = &naive->messages[id];
        *message = (struct naive_message){
            .topic_id = messages[i].topic_id,
            .received_ms = naive->clock_ms,
            .schedule_ms = messages[i].schedule_ms,
            .key = key_hash(messages[i].key),
            .size = message_encoded_size(&messages[i]),
            .attributes = arena_copy(&naive->texts, messages[i].attributes),
            .payload = arena_copy(&naive->texts, messages[i].payload),
        };
        naive->topics[message->topic_id].bytes += message->size;
        if (message->schedule_ms <= naive->clock_ms || naive->twist == TWIST_SCHEDULED_AT_ONCE) {
            message->position = id;
            naive->at[id] = id;
        } else if (naive->has_level_6) {
            naive->topics[message->topic_id].scheduled_bytes += message->size;
        }
        if (i == 0) {
            result.id = id;
            result.position = message->position;
            result.topic_id = message->topic_id;
        }
    }
    return result;
}

/* The one that is due first, by then. 0: none. */
static uint64_t first_due(const struct naive *naive, uint32_t topic_id, uint64_t upto_ms)
{
    uint64_t first = 0;
    for (uint64_t id = 1; id <= naive->sequence; id++) {
        const struct naive_message *message = &naive->messages[id];
        if (message->topic_id == topic_id && message->position == 0 &&
            message->schedule_ms <= upto_ms &&
            (first == 0 || message->schedule_ms < naive->messages[first].schedule_ms))
            first = id;
    }
    return first;
}

void naive_unschedule(struct naive *naive, const struct naive_message *message)
{
    uint64_t *bytes = &naive->topics[message->topic_id].scheduled_bytes;
    *bytes -= message->size < *bytes ? message->size : *bytes;
}

struct command_result naive_release(struct naive *naive, const struct command_release *release)
{
    struct command_result result = naive_answer(naive, 0);
    uint64_t upto_ms = release->upto_ms;
    uint64_t id;
    if (naive_topic(naive, release->topic_id) == NULL)
        return naive_answer(naive, ERR_NOT_FOUND);
    if (upto_ms > naive->clock_ms && naive->twist != TWIST_RELEASED_EARLY)
        upto_ms = naive->clock_ms;
    result.id = release->topic_id;
    while (result.count < release->count_max &&
           (id = first_due(naive, release->topic_id, upto_ms)) != 0) {
        uint64_t position = ++naive->sequence;
        naive_unschedule(naive, &naive->messages[id]);
        naive->messages[id].position = position;
        naive->at[position] = id;
        if (result.count++ == 0)
            result.position = position;
    }
    return result;
}
