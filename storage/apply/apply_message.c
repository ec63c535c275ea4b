/* Applies MESSAGES: allots ids and positions. The records stay in the entry, and are copied once,
 * at its end, to runs that all its commands share (machine_flush.c). */
#include "storage/apply/apply.h"

/* ---- Gathering ---- */

static void gather(struct gathered *gathered, const struct message *message, struct slice record,
                   uint64_t received_ms)
{
    if (gathered->count == gathered->capacity) {
        size_t capacity = gathered->count == 0 ? 256 : 2 * gathered->count;
        gathered->pieces = memory_resize(gathered->pieces, capacity * sizeof(struct body_piece));
        gathered->notes = memory_resize(gathered->notes, capacity * sizeof(struct gathered_note));
        gathered->capacity = capacity;
    }
    gathered->notes[gathered->count] =
        (struct gathered_note){.topic_id = message->topic_id,
                               .key = key_hash(message->key),
                               .schedule_ms = message->schedule_ms,
                               .payload_bytes = (uint32_t)message->payload.length,
                               .has_attributes = message->attributes.length > 0};
    gathered->pieces[gathered->count++] =
        (struct body_piece){.record = record, .received_ms = received_ms};
}

/* Gathers all messages of the command. *ret_code is ERR_NOT_FOUND if one has no topic. */
static int gather_all(struct store *store, struct slice records, uint32_t count, int *ret_code,
                      struct error *error)
{
    *ret_code = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct message message = {0};
        const uint8_t *begin = records.data;
        int rc = message_next(&records, &message);
        if (rc != 0)
            return command_error(error, rc == ERR_END ? ERR_CORRUPT : rc, "messages");
        if (machine_topic(store, message.topic_id) == NULL)
            *ret_code = ERR_NOT_FOUND;
        gather(&store->gathered, &message, slice_of(begin, (size_t)(records.data - begin)),
               store->global.clock_ms);
    }
    return records.length == 0 ? 0 : command_error(error, ERR_CORRUPT, "messages");
}

/* Returns the topic whose limit the messages do not fit, or NULL. All messages of a command belong
 * to one topic, so that all its bytes count. */
static struct topic_state *full_topic(struct store *store, size_t first, size_t bytes,
                                      const struct topic_state *except)
{
    const struct gathered *gathered = &store->gathered;
    uint32_t seen = 0;
    for (size_t i = first; i < gathered->count; i++) {
        uint32_t id = gathered->notes[i].topic_id;
        struct topic_state *topic = id == seen ? NULL : machine_topic(store, id);
        if (topic != NULL && topic != except && topic->bytes_max != 0 &&
            topic->row.bytes + bytes > topic->bytes_max)
            return topic;
        seen = id;
    }
    return NULL;
}

/* Refuses the gathered messages if one would overtake a scheduled message that is due. */
static int keep_after_due(struct store *store, const struct command *command, size_t first,
                          struct command_result *result, struct error *error)
{
    const struct gathered *gathered = &store->gathered;
    size_t i = first;
    bool has_due = false;
    while (i < gathered->count && gathered->notes[i].schedule_ms > store->global.clock_ms)
        i++;
    if (i == gathered->count)
        return 0;
    int rc =
        schedule_has_due(store, gathered->notes[i].topic_id, command->time_ms, &has_due, error);
    if (has_due) {
        result->code = ERR_BUSY;
        result->topic_id = gathered->notes[i].topic_id;
    }
    return rc;
}

/* ---- Ids and positions ---- */

static void fresh_add(struct topic_state *topic, struct log_pair pair)
{
    topic->fresh =
        memory_grow(topic->fresh, &topic->fresh_capacity, topic->fresh_count, sizeof *topic->fresh);
    topic->fresh[topic->fresh_count++] = pair;
}

void topic_place(struct store *store, struct topic_state *topic, struct log_pair pair)
{
    fresh_add(topic, pair);
    topic->row.messages++;
    if (topic->row.first_position == 0)
        topic->row.first_position = pair.position;
    topic->row.last_position = pair.position;
    machine_touch_topic(store, topic);
}

/* Allots an id. It is also the position, unless the message is scheduled for later. */
static void allot(struct store *store, struct gathered_note *note, const struct body_piece *piece)
{
    struct topic_state *topic = machine_topic(store, note->topic_id);
    note->id = store->global.next_message_id++;
    topic->row.bytes += piece->record.length;
    if (note->schedule_ms > store->global.clock_ms) {
        topic->row.scheduled++;
        if (store->level >= FEATURE_LEVEL_ROOM)
            topic->row.scheduled_bytes += piece->record.length;
        machine_touch_topic(store, topic);
        return;
    }
    note->position = note->id;
    topic->fresh_bytes += piece->record.length;
    topic_place(store, topic, (struct log_pair){.position = note->id, .id = note->id});
}

/* Returns whether the last bytes have made the topic nearly full. */
static bool has_filled(const struct topic_state *topic, uint64_t bytes)
{
    return topic_is_nearly_full(topic->row.bytes, topic->bytes_max) &&
           !topic_is_nearly_full(topic->row.bytes - bytes, topic->bytes_max);
}

static int take(struct store *store, const struct command *command, struct command_result *result,
                struct error *error)
{
    uint32_t count;
    struct slice records;
    struct gathered *gathered = &store->gathered;
    size_t before = gathered->count;
    int rc = command_messages_decode(command->body, &count, &records);
    if (rc != 0)
        return command_error(error, rc, "messages");
    size_t bytes = records.length;
    rc = gather_all(store, records, count, &result->code, error);
    if (rc == 0 && result->code == 0 && (command->flags & COMMAND_AFTER_DUE) != 0)
        rc = keep_after_due(store, command, before, result, error);
    if (rc != 0)
        return rc;
    struct topic_state *full = result->code == 0 ? full_topic(store, before, bytes, NULL) : NULL;
    if (full != NULL && full->when_full != WHEN_FULL_REFUSE) {
        /* Making room writes what was gathered, which must not include these. */
        gathered->count = before;
        rc = topic_make_room(store, full, bytes, result, error);
        before = gathered->count;
        if (rc == 0)
            rc = gather_all(store, records, count, &result->code, error);
        if (rc != 0)
            return rc;
        full = full_topic(store, before, bytes, result->filled ? full : NULL);
    }
    if (full != NULL) {
        result->code = ERR_NO_SPACE;
        result->topic_id = full->id;
    }
    if (result->code != 0) {
        gathered->count = before;
        return 0;
    }
    result->count = count;
    for (size_t i = before; i < gathered->count; i++) {
        allot(store, &gathered->notes[i], &gathered->pieces[i]);
        result->payload_bytes += gathered->notes[i].payload_bytes;
    }
    if (count > 0) {
        result->id = gathered->notes[before].id;
        result->position = gathered->notes[before].position;
        result->topic_id = gathered->notes[before].topic_id;
        result->filled |= has_filled(machine_topic(store, result->topic_id), bytes);
    }
    return 0;
}

/* A repeated request is recognized by its key; its messages are not read. */
int apply_messages(struct store *store, const struct command *command,
                   struct command_result *result, struct error *error)
{
    if ((command->flags & COMMAND_LINKED) != 0)
        return link_apply(store, command, take, result, error);
    return idempotency_apply(store, command, take, result, error);
}
