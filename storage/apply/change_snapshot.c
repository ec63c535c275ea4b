/* Takes snapshots of what a command changes. model/audit.h has their formats. */
#include "base/client_certificate.h"
#include "storage/apply/change_log.h"
#include "storage/model/feature_level.h"
#include "storage/model/target_place.h"
#include "storage/tables/delivery_row.h"
#include "storage/tables/position.h"

int change_snapshot_topic(struct store *store, uint32_t topic_id, struct topic_options *ret_options,
                          struct error *error)
{
    struct slice fields = arena_copy(&store->arena, machine_topic(store, topic_id)->row.options);
    if (topic_options_decode(fields, ret_options) != 0)
        return error_set(error, ERR_CORRUPT, "options of topic %u", topic_id);
    return 0;
}

static int snapshot_topic(struct store *store, const struct change_subject *subject,
                          struct change_snapshot *snapshot, struct encoder *out,
                          struct error *error)
{
    const struct topic_state *topic = machine_topic(store, (uint32_t)subject->id);
    if (topic == NULL)
        return 0;
    int rc = change_snapshot_topic(store, topic->id, &snapshot->topic, error);
    if (rc != 0)
        return rc;
    struct topic_options masked = snapshot->topic;
    struct topic_row row = topic->row;
    struct encoder fields = {0};
    topic_options_mask(&masked);
    if (store->level >= FEATURE_LEVEL_ORIGIN_MASK)
        masked.origin_host = target_masked(masked.origin_host, &store->arena);
    topic_options_encode(&fields, &masked);
    row.options = encoder_slice(&fields);
    topic_row_encode(out, &row);
    encoder_close(&fields);
    snapshot->name = snapshot->topic.name;
    return 0;
}

static int snapshot_publisher(struct store *store, const struct change_subject *subject,
                              struct change_snapshot *snapshot, struct encoder *out,
                              struct error *error)
{
    const struct publisher_state *publisher = machine_publisher(store, (uint32_t)subject->id);
    if (publisher == NULL)
        return 0;
    int rc = publisher_row_get(store, publisher->id, &snapshot->publisher, error);
    if (rc == 0)
        rc = change_snapshot_topic(store, publisher->topic_id, &snapshot->topic, error);
    if (rc != 0)
        return rc;
    snapshot->circuit_open = publisher->progress.circuit.state == CIRCUIT_OPEN;
    struct publisher_row row = snapshot->publisher;
    const struct topic_state *topic = machine_topic(store, row.topic_id);
    row.former_targets = slice_of(NULL, 0);
    row.repeats_below = 0;
    publisher_options_mask(&row.options, slice_text(SECRET_MASK), &store->arena);
    row.options.client_certificate = client_certificate_description(row.options.client_certificate);
    encoder_u64(out, progress_backlog(&publisher->progress, topic->row.messages));
    publisher_row_encode(out, &row);
    return 0;
}

/* Finds the state of a delivery. Returns false if a retry or discard cannot change it. */
static bool state_at(struct store *store, struct publisher_state *publisher, uint64_t position,
                     enum delivery_state *ret_state, int *ret_rc, struct error *error)
{
    struct delivery_row row;
    *ret_rc = 0;
    *ret_state = DELIVERY_SCHEDULED;
    if (position == 0)
        return true;
    const struct open_position *open = progress_find_open(&publisher->progress, position);
    if (open != NULL && store->level >= FEATURE_LEVEL_STOP) {
        *ret_state = open_is_discarded(open) ? DELIVERY_DISCARDED
                     : open->attempt > 1     ? DELIVERY_RETRYING
                                             : DELIVERY_PENDING;
        return true;
    }
    *ret_rc = delivery_row_get(&store->transaction, publisher->id, position, &row, error);
    if (*ret_rc == 0) {
        *ret_state = row.is_unsent ? DELIVERY_PENDING : row.state;
        return true;
    }
    if (*ret_rc != ERR_NOT_FOUND) {
        *ret_rc = record_is_lost(&store->transaction, *ret_rc) ? 0 : *ret_rc;
        return false;
    }
    *ret_rc = 0;
    *ret_state = DELIVERY_PENDING;
    return position >= publisher->progress.next;
}

static int snapshot_message(struct store *store, const struct change_subject *subject,
                            struct encoder *out, struct error *error)
{
    struct message_place place;
    struct publisher_state *publisher;
    uint32_t count = 0;
    /* The message may be in the entry that is being applied. */
    int rc = machine_write_messages(store, error);
    if (rc == 0)
        rc = message_place(&store->transaction, subject->id, &place, error);
    if (rc == ERR_NOT_FOUND)
        return 0;
    for (uint32_t id = 0;
         rc == 0 && (publisher = machine_next_publisher(store, place.topic_id, &id)) != NULL;) {
        enum delivery_state state;
        if ((place.position != 0 && place.position < publisher->progress.start) ||
            (subject->publisher_id != 0 && subject->publisher_id != id) ||
            count == BOUND_AUDIT_DELIVERIES ||
            !state_at(store, publisher, place.position, &state, &rc, error))
            continue;
        encoder_u32(out, id);
        encoder_u8(out, (uint8_t)state);
        count++;
    }
    return rc;
}

static int snapshot_replay(struct store *store, const struct change_subject *subject,
                           struct encoder *out, struct error *error)
{
    struct key key = key_of_u32((uint32_t)subject->id);
    struct slice content;
    struct replay replay;
    int rc = record_get(&store->transaction, DATABASE_REPLAY, key_slice(&key), &content, error);
    if (rc == 0 && replay_row_decode(0, content, &replay) == 0 && replay.request.is_erased) {
        replay_mask(&replay);
        replay_row_encode(out, &replay);
    } else if (rc == 0) {
        encoder_bytes(out, content);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int snapshot_token(struct store *store, const struct change_subject *subject,
                          struct change_snapshot *snapshot, struct encoder *out,
                          struct error *error)
{
    struct token token;
    struct key key = key_of_u32((uint32_t)subject->id);
    struct slice content;
    int rc = record_get(&store->transaction, DATABASE_TOKEN, key_slice(&key), &content, error);
    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc == 0)
        rc = token_row_decode((uint32_t)subject->id, content, &token);
    if (rc != 0)
        return record_error(error, rc, DATABASE_TOKEN, key_slice(&key));
    memset(token.digest, 0, sizeof token.digest);
    for (unsigned i = 0; i < TOKEN_OLD_SECRETS; i++)
        memset(token.old[i].digest, 0, sizeof token.old[i].digest);
    snapshot->name = arena_copy(&store->arena, token.name);
    token_row_encode(out, &token);
    return 0;
}

int change_snapshot_take(struct store *store, const struct change_subject *subject,
                         struct change_snapshot *snapshot, struct error *error)
{
    struct encoder out = {0};
    int rc = 0;
    switch (audit_kind_of(subject->action)) {
    case AUDIT_OF_TOPIC:
        rc = snapshot_topic(store, subject, snapshot, &out, error);
        break;
    case AUDIT_OF_PUBLISHER:
        rc = snapshot_publisher(store, subject, snapshot, &out, error);
        break;
    case AUDIT_OF_MESSAGE:
        rc = snapshot_message(store, subject, &out, error);
        break;
    case AUDIT_OF_REPLAY:
        rc = snapshot_replay(store, subject, &out, error);
        break;
    case AUDIT_OF_TOKEN:
        rc = snapshot_token(store, subject, snapshot, &out, error);
        break;
    case AUDIT_OF_LEADER:
    case AUDIT_OF_MEMBER:
        break;
    }
    snapshot->audit = arena_copy(&store->arena, encoder_slice(&out));
    encoder_close(&out);
    return rc;
}
