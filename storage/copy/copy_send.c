/* Moving the cursor verifies each record, so that a damaged one never leaves this node. */
#include "storage/apply/row_check.h"
#include "storage/copy/copy_format.h"
#include "storage/db/state_hash.h"
#include "storage/model/options.h"
#include "storage/query/verify.h"
#include "storage/query/view.h"

#include <endian.h>

static int estimate(struct view *view, uint64_t *ret_bytes, struct error *error)
{
    *ret_bytes = 0;
    for (int i = 0; i < DATABASE_COUNT; i++) {
        uint64_t bytes;
        int rc = record_space(&view->transaction, (enum database)i, &bytes, error);
        if (rc != 0)
            return rc;
        *ret_bytes += bytes;
    }
    return 0;
}

struct sending {
    struct copy_writer writer;
    bool decodes;  /* Records that cannot be decoded are counted. */
    bool salvages; /* Damaged messages are left out. */
    struct copy_salvage sent;
    uint32_t client_level;
    struct copy_writer wrapper;
};

/* Appends the checksum to a row, and adds the record to the hash. */
static void seal(enum database database, struct slice key, struct encoder *row,
                 struct state_hash *hash)
{
    struct state_hash term = state_hash_term((uint8_t)database, key, encoder_slice(row));
    state_hash_add(hash, term);
    encoder_u64(row, term.low);
}

static int wrapper_begin(struct copy_writer *wrapper, struct copy_head head, copy_write write,
                         void *context, struct error *error)
{
    const struct topic_options newer = {.name = slice_text("wrapper"),
                                        .when_full = WHEN_FULL_DROP_OLDEST};
    const struct key id = key_of_u32(1);
    struct encoder global = {0}, options = {0}, topic = {0};
    global_row_encode(&global, &(struct global_row){.next_message_id = 1,
                                                    .next_replay_id = 1,
                                                    .next_topic_id = 2,
                                                    .next_publisher_id = 1,
                                                    .next_token_id = 1,
                                                    .next_audit_id = 1});
    topic_options_encode(&options, &newer);
    topic_row_encode(&topic, &(struct topic_row){.options = encoder_slice(&options)});
    head.hash = (struct state_hash){0};
    head.level = FEATURE_LEVEL_FIRST;
    head.origin = slice_text(COPY_WRAPPER_ORIGIN);
    seal(DATABASE_GLOBAL, slice_text(GLOBAL_KEY), &global, &head.hash);
    seal(DATABASE_TOPIC, key_slice(&id), &topic, &head.hash);
    int rc = copy_writer_begin(wrapper, write, context, &head, error);
    if (rc == 0)
        rc = copy_writer_add(wrapper, DATABASE_GLOBAL, slice_text(GLOBAL_KEY),
                             encoder_slice(&global), error);
    if (rc == 0)
        rc = copy_writer_add(wrapper, DATABASE_TOPIC, key_slice(&id), encoder_slice(&topic), error);
    encoder_close(&global);
    encoder_close(&options);
    encoder_close(&topic);
    return rc;
}

/* Each piece becomes a record. None is shorter than a record's checksum. */
static int wrapper_write(void *context, struct slice bytes, struct error *error)
{
    struct copy_writer *wrapper = context;
    uint64_t key = htobe64(wrapper->records);
    return copy_writer_add(wrapper, COPY_WRAPPED_DATABASE, slice_of(&key, sizeof key), bytes,
                           error);
}

static int send_record(struct sending *sending, const struct cursor *cursor, struct error *error)
{
    if (cursor->damaged) {
        sending->sent.unreadable++;
        return sending->salvages && damage_is_in_message(cursor->database)
                   ? 0
                   : cursor_check(cursor, error);
    }
    if (sending->decodes)
        row_count_faults(cursor, &sending->sent.unreadable);
    if (database_replicated(cursor->database))
        state_hash_add(&sending->sent.hash, cursor->term);
    return copy_writer_add(&sending->writer, (uint8_t)cursor->database, cursor->key,
                           cursor_value(cursor), error);
}

static int send_database(struct sending *sending, struct view *view, enum database database,
                         struct error *error)
{
    struct cursor cursor = {0};
    int rc = cursor_open_lenient(&view->transaction, database, slice_of(NULL, 0), &cursor, error);
    while (rc == 0) {
        rc = send_record(sending, &cursor, error);
        if (rc == 0)
            rc = cursor_next(&cursor, error);
    }
    cursor_close(&cursor);
    return rc == ERR_END ? 0 : rc;
}

static int send_end(struct sending *sending, struct view *view, struct error *error)
{
    struct error found = {0};
    bool adds_up = state_hash_equal(sending->sent.hash, view_state_hash(view));
    if (!adds_up) {
        verify_hash_error(&found);
        damage_note(view->transaction.damage, &found);
    }
    if (!adds_up && !sending->salvages)
        return verify_hash_error(error);
    bool sound = adds_up && sending->sent.unreadable == 0;
    return copy_writer_end(&sending->writer, sound ? NULL : &sending->sent, error);
}

static int send_all(struct sending *sending, struct view *view, uint64_t created_ms,
                    struct slice origin, copy_write write, void *context, struct error *error)
{
    struct cluster_identity identity;
    struct copy_head head = {
        .version = slice_text(POSTOFFICE_VERSION),
        .applied = view_applied_index(view),
        .hash = view_state_hash(view),
        .created_ms = created_ms,
        .origin = origin,
    };
    int rc = query_identity(view, &identity, error);
    if (rc == 0)
        rc = estimate(view, &head.bytes, error);
    if (rc != 0)
        return rc;
    head.level = identity.level;
    bool wrapped = sending->client_level != 0 && sending->client_level < head.level;
    if (wrapped) {
        rc = wrapper_begin(&sending->wrapper, head, write, context, error);
        write = wrapper_write;
        context = &sending->wrapper;
    }
    if (rc == 0)
        rc = copy_writer_begin(&sending->writer, write, context, &head, error);
    /* The receiver writes `meta` itself. */
    for (int i = DATABASE_META + 1; rc == 0 && i < DATABASE_COUNT; i++)
        rc = send_database(sending, view, (enum database)i, error);
    if (rc == 0)
        rc = send_end(sending, view, error);
    if (rc == 0 && wrapped)
        rc = copy_writer_end(&sending->wrapper, NULL, error);
    copy_writer_close(&sending->writer);
    copy_writer_close(&sending->wrapper);
    return rc;
}

int copy_send(struct view *view, uint64_t created_ms, struct slice origin, copy_write write,
              void *context, struct error *error)
{
    struct sending sending = {0};
    return send_all(&sending, view, created_ms, origin, write, context, error);
}

int copy_send_backup(struct view *view, uint64_t created_ms, struct backup_options options,
                     copy_write write, void *context, struct error *error)
{
    struct sending sending = {
        .decodes = true,
        .salvages = options.incomplete && atomic_load(&view->transaction.damage->last_copy),
        .client_level = options.client_level,
    };
    return send_all(&sending, view, created_ms, slice_of(NULL, 0), write, context, error);
}
