/* Applies ERASE: removes messages whatever their state, and what other records say of them. */
#include "storage/apply/apply.h"
#include "storage/apply/apply_replay_order.h"

#include "storage/model/audit.h"
#include "storage/tables/expiry.h"
#include "storage/tables/failure.h"
#include "storage/tables/position.h"

/* ---- Messages ---- */

/* Discards the message at all publishers of its topic. It does not wait for a delivery in flight,
 * because the target may hang. That delivery's outcome will be ignored. */
static int discard_everywhere(struct store *store, const struct topic_state *topic,
                              const struct expired *message, struct command_result *result,
                              struct error *error)
{
    struct publisher_state *publisher;
    bool was_undelivered = false;
    int rc = 0;
    for (uint32_t id = 0;
         rc == 0 && (publisher = machine_next_publisher(store, topic->id, &id)) != NULL;) {
        struct open_position *open = progress_find_open(&publisher->progress, message->position);
        bool is_discarded = false;
        bool is_unexamined = message->position >= publisher->progress.next;
        result->in_flight += open != NULL;
        if (open != NULL)
            rc = delivery_withdraw(store, publisher, open, error);
        if (rc == 0 && message->position >= publisher->progress.start)
            rc = delivery_discard(store, publisher, message->position, message->key, &is_discarded,
                                  error);
        if (!was_undelivered && is_discarded && !message->cancelled)
            was_undelivered =
                !is_unexamined || !message_is_excluded(&store->transaction, message->id,
                                                       machine_filter(store, publisher));
        was_undelivered |= open != NULL;
    }
    result->undelivered += was_undelivered;
    return rc;
}

static int remove_scheduled(struct store *store, struct topic_state *topic, uint64_t due_ms,
                            uint64_t id, struct error *error)
{
    uint64_t bytes = 0;
    if (id > atomic_load(&store->erased_upto))
        atomic_store(&store->erased_upto, id);
    int rc = messages_remove(store, &id, 1, &bytes, error);
    if (rc == 0)
        rc = schedule_remove(store, topic, due_ms, id, bytes, error);
    topic->row.bytes -= bytes < topic->row.bytes ? bytes : topic->row.bytes;
    return rc;
}

static int remove_message(struct store *store, struct topic_state *topic, uint64_t id,
                          struct command_result *result, struct error *error)
{
    struct message_place place;
    int rc = message_place(&store->transaction, id, &place, error);
    if (rc != 0 || place.topic_id != topic->id)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    result->count++;
    result->undelivered += place.position == 0;
    if (place.position == 0)
        return remove_scheduled(store, topic, place.schedule_ms, id, error);
    const struct expired message = {
        .position = place.position, .id = id, .key = place.key, .cancelled = place.cancelled};
    rc = discard_everywhere(store, topic, &message, result, error);
    if (rc == 0)
        rc = topic_remember_erased(store, topic, &message, error);
    uint64_t expired_upto = topic->row.gone_upto - topic->row.erased_ahead;
    if (rc == 0)
        rc = topic_remove(store, topic, &message, 1, false, result, error);
    if (store->level >= FEATURE_LEVEL_LATEST)
        topic->row.erased_ahead = topic->row.gone_upto - expired_upto;
    return rc;
}

/* Removes the targets' responses from the publishers' last errors, circuits and failure counts. It
 * removes all of them, because they do not say which message they belong to. */
static int forget_answers(struct store *store, const struct topic_state *topic, struct error *error)
{
    struct publisher_state *publisher;
    int rc = 0;
    for (uint32_t id = 0;
         rc == 0 && (publisher = machine_next_publisher(store, topic->id, &id)) != NULL;) {
        if (attempt_forget_answer(&publisher->progress.last_error))
            machine_touch_publisher(store, publisher);
        if (attempt_forget_answer(&publisher->progress.circuit.error))
            machine_touch_publisher(store, publisher);
        rc = failures_forget_answers(&store->transaction, machine_scratch(store), id, error);
    }
    return rc;
}

static int remove_messages(struct store *store, struct topic_state *topic,
                           const struct command_records *records, struct command_result *result,
                           struct error *error)
{
    int rc = machine_write_messages(store, error);
    for (uint32_t i = 0; rc == 0 && i < records->count; i++)
        rc = remove_message(store, topic, records->ids[i], result, error);
    return rc == 0 ? forget_answers(store, topic, error) : rc;
}

/* ---- Other records ---- */

/* Appends the row without its erased parts. Returns false if the row need not change. */
typedef bool redact_function(const struct store *store, enum record_kind kind, struct slice content,
                             struct encoder *out);

static void mask(const struct store *store, enum record_kind kind, struct replay *replay)
{
    replay->request.is_erased = store->level >= FEATURE_LEVEL_ERASED_SELECTORS;
    if (kind != RECORDS_AUDIT_TEXTS && replay->request.key.length > 0)
        replay->request.key = slice_text(SECRET_MASK);
    replay_mask(replay);
}

/* A replay that is still selecting would go on with other messages, if it were masked. */
static bool redact_replay(const struct store *store, enum record_kind kind, struct slice content,
                          struct encoder *out)
{
    struct replay replay;
    if (replay_row_decode(0, content, &replay) != 0 ||
        (kind == RECORDS_REPLAYS && replay_is_selecting(&replay)))
        return false;
    if (kind == RECORDS_REPLAYS)
        mask(store, kind, &replay);
    else
        replay.request.is_erased = true; /* For replays_mask_erased(). */
    replay_row_encode(out, &replay);
    return true;
}

static struct slice redact_snapshot(const struct store *store, enum record_kind kind,
                                    struct slice snapshot, struct encoder *memory)
{
    struct replay replay;
    if (replay_row_decode(0, snapshot, &replay) != 0)
        return encoder_slice(memory);
    mask(store, kind, &replay);
    replay_row_encode(memory, &replay);
    return encoder_slice(memory);
}

static bool redact_audit(const struct store *store, enum record_kind kind, struct slice content,
                         struct encoder *out)
{
    struct audit_row row;
    struct encoder before = {0};
    struct encoder after = {0};
    if (audit_row_decode(content, &row) != 0 || audit_kind_of(row.action) != AUDIT_OF_REPLAY)
        return false;
    row.before = redact_snapshot(store, kind, row.before, &before);
    row.after = redact_snapshot(store, kind, row.after, &after);
    audit_row_encode(out, &row);
    encoder_close(&before);
    encoder_close(&after);
    return true;
}

static bool redact_circuit(const struct store *, enum record_kind, struct slice content,
                           struct encoder *out)
{
    struct history_row row;
    if (history_row_decode(content, &row) != 0)
        return false;
    row.detail.length = 0;
    history_row_encode(out, &row);
    return true;
}

static int redact(struct store *store, enum record_kind kind, enum database database,
                  struct key key, redact_function *function, struct error *error)
{
    struct slice content;
    int rc = record_get(&store->transaction, database, key_slice(&key), &content, error);
    if (rc == 0 && function(store, kind, content, machine_scratch(store)))
        return record_put(&store->transaction, database, key_slice(&key),
                          encoder_slice(&store->scratch), error);
    return rc == ERR_NOT_FOUND || record_is_lost(&store->transaction, rc) ? 0 : rc;
}

static int rewrite(struct store *store, enum record_kind kind, uint64_t id, struct error *error)
{
    switch (kind) {
    case RECORDS_REPLAYS:
    case RECORDS_REPLAY_TEXTS:
        return redact(store, kind, DATABASE_REPLAY, key_of_u32((uint32_t)id), redact_replay, error);
    case RECORDS_AUDIT:
    case RECORDS_AUDIT_TEXTS:
        return redact(store, kind, DATABASE_AUDIT, key_of_u64(id), redact_audit, error);
    case RECORDS_CIRCUITS:
        return redact(store, kind, DATABASE_HISTORY_CIRCUIT, key_of_u64(id), redact_circuit, error);
    case RECORDS_MESSAGES:
    case RECORDS_RUNS:
        break;
    }
    return body_compact(&store->transaction, machine_scratch(store), id, error);
}

/* ---- Texts and filters that were still needed ---- */

/* Finds out whether a replay selects by this one's text and filter. An earlier one that has waited for
 * space does, to leave out the messages of a discard (query_replay_feed.c). */
static int is_needed(struct store *store, const struct replay *job, bool *ret_is_needed,
                     struct error *error)
{
    const struct publisher_state *publisher = machine_publisher(store, job->publisher_id);
    struct replay earlier = {};
    int rc = 0;
    *ret_is_needed = replay_is_selecting(job);
    if (publisher == NULL || job->request.action != REPLAY_DISCARD)
        return 0;
    while (!*ret_is_needed &&
           (rc = replay_next_running(store, publisher->topic_id, earlier.id, &earlier, error)) == 0)
        *ret_is_needed = earlier.id < job->id && earlier.publisher_id == job->publisher_id &&
                         earlier.request.action == REPLAY_SEND && replay_is_selecting(&earlier);
    return rc == ERR_END ? 0 : rc;
}

/* Finds the next replay above the id that an erasure has yet to mask. Errors: ERR_END. */
static int next_unmasked(struct store *store, uint32_t *id, struct error *error)
{
    struct cursor cursor = {};
    struct key from = key_of_u32(*id + 1);
    struct replay job;
    int rc =
        cursor_open_lenient(&store->transaction, DATABASE_REPLAY, key_slice(&from), &cursor, error);
    while (rc == 0 && (cursor.damaged || key_read_u32(cursor.key, id) != 0 ||
                       replay_row_decode(*id, cursor.content, &job) != 0 ||
                       !job.request.is_erased || !replay_has_texts(&job)))
        rc = cursor_next(&cursor, error);
    cursor_close(&cursor);
    return rc;
}

int replays_mask_erased(struct store *store, struct error *error)
{
    int rc = 0;
    for (uint32_t id = 0; rc == 0 && (rc = next_unmasked(store, &id, error)) == 0;) {
        struct replay job;
        bool is_kept = true;
        rc = replay_load(store, id, &job, error);
        if (rc == 0)
            rc = is_needed(store, &job, &is_kept, error);
        if (rc != 0 || is_kept)
            continue;
        replay_mask(&job);
        rc = replay_put(store, &job, error);
    }
    return rc == ERR_END ? 0 : rc;
}

/* ---- The command ---- */

int apply_erase(struct store *store, const struct command *command, struct command_result *result,
                struct error *error)
{
    struct command_records records;
    int rc = command_records_decode(command->body, &store->arena, &records);
    if (rc != 0)
        return command_error(error, rc, "erase");
    struct topic_state *topic = machine_topic(store, records.topic_id);
    bool is_of_purge = records.topic_id == 0 && records.kind == RECORDS_RUNS &&
                       store->level >= FEATURE_LEVEL_PURGED_RUNS;
    if (topic == NULL && !is_of_purge) {
        result->code = ERR_NOT_FOUND;
        return 0;
    }
    if (records.kind > RECORDS_RUNS && store->level < FEATURE_LEVEL_ERASED_SELECTORS) {
        result->code = ERR_INVALID;
        return 0;
    }
    result->topic_id = records.topic_id;
    result->id = records.audit_id;
    if (records.kind == RECORDS_MESSAGES)
        rc = remove_messages(store, topic, &records, result, error);
    for (uint32_t i = 0; rc == 0 && i < records.count; i++)
        rc = rewrite(store, records.kind, records.ids[i], error);
    return rc == 0 && records.kind == RECORDS_REPLAY_TEXTS ? replays_mask_erased(store, error) : rc;
}
