/* The fields of each frame type, described once for writing, reading and measuring.
 *
 * Reading checks the form of everything that arrives, so that it can only be wrong in meaning:
 * flags, entry types, the order of terms, lengths, and the checksum of each payload. */
#include "raft/core/frame_fields.h"

#include "base/bounds.h"

enum {
    APPEND_FIELDS = 33,
    ENTRY_FIELDS = FRAME_ENTRY_FIELDS,
    APPEND_FIELDS_MAX = APPEND_FIELDS + BOUND_APPEND_ENTRIES * ENTRY_FIELDS,
    INSTALL_FIELDS = 41,
    CALL_FIELDS = 20,
};

static const char impossible[] = "its term or index is not possible";

/* libraft's terms, indexes and ids have 64 bits, but another type than uint64_t. */
static void serialize_raft(struct serializer *s, unsigned long long *number)
{
    uint64_t value = *number;
    serialize_u64(s, &value);
    if (s->in != NULL)
        *number = value;
}

/* --- AppendEntries --- */

/* Reading takes the entry's payload from `payloads`. */
static void serialize_entry(struct serializer *s, struct entry *entry, struct decoder *payloads)
{
    uint32_t length = (uint32_t)entry->payload.length;
    serialize_u64(s, &entry->term);
    serialize_u64(s, &entry->checksum);
    serialize_u32(s, &length);
    serialize_enum(s, &entry->type, ENTRY_CHANGE);
    if (payloads != NULL)
        entry->payload = decoder_bytes(payloads, length);
}

static const char *read_entries(struct serializer *s, struct frame *frame)
{
    struct raft_append_entries *append = &frame->message.append_entries;
    struct decoder payloads = decoder_of(frame->payload);
    uint64_t term = append->prev_log_term;
    append->n_entries = (unsigned)(decoder_left(s->in) / ENTRY_FIELDS);
    for (unsigned i = 0; i < append->n_entries; i++) {
        struct entry *entry = &frame->entries[i];
        *entry = (struct entry){.index = append->prev_log_index + 1 + i, .buffer = frame->buffer};
        serialize_entry(s, entry, &payloads);
        if (payloads.failed)
            return "an entry exceeds the payload";
        /* Terms never fall along a log, nor rise above that of its leader. */
        if (entry->term == 0 || entry->term < term || entry->term > append->term ||
            entry->type < ENTRY_COMMAND)
            return "an entry's term or type is not possible";
        if (entry_checksum(entry->payload) != entry->checksum)
            return "an entry's payload is damaged";
        term = entry->term;
    }
    return decoder_done(&payloads) ? NULL : "the payload exceeds the entries";
}

static const char *append_fields(struct serializer *s, struct frame *frame)
{
    struct raft_append_entries *append = &frame->message.append_entries;
    serialize_raft(s, &append->term);
    serialize_raft(s, &append->prev_log_index);
    serialize_raft(s, &append->prev_log_term);
    serialize_raft(s, &append->leader_commit);
    serialize_u8(s, &append->version);
    for (unsigned i = 0; s->in == NULL && i < append->n_entries; i++)
        serialize_entry(s, &frame->entries[i], NULL);
    if (append->term == 0 || append->prev_log_term > append->term ||
        append->prev_log_index > UINT64_MAX - BOUND_APPEND_ENTRIES)
        return impossible;
    return s->in != NULL ? read_entries(s, frame) : NULL;
}

static const char *append_result_fields(struct serializer *s, struct frame *frame)
{
    struct raft_append_entries_result *result = &frame->message.append_entries_result;
    serialize_raft(s, &result->term);
    serialize_raft(s, &result->rejected);
    serialize_raft(s, &result->last_log_index);
    serialize_u16(s, &result->features);
    serialize_u16(s, &result->capacity);
    serialize_u8(s, &result->version);
    return NULL;
}

/* --- Votes --- */

static const char *vote_fields(struct serializer *s, struct frame *frame)
{
    struct raft_request_vote *vote = &frame->message.request_vote;
    serialize_raft(s, &vote->term);
    serialize_raft(s, &vote->candidate_id);
    serialize_raft(s, &vote->last_log_index);
    serialize_raft(s, &vote->last_log_term);
    serialize_u8(s, &vote->version);
    SERIALIZE_FLAGS(s, &vote->disrupt_leader, &vote->pre_vote);
    if (vote->candidate_id != frame->message.server_id)
        return "the candidate is not the sender";
    return vote->term != 0 && vote->last_log_term <= vote->term ? NULL : impossible;
}

static const char *vote_result_fields(struct serializer *s, struct frame *frame)
{
    struct raft_request_vote_result *result = &frame->message.request_vote_result;
    serialize_raft(s, &result->term);
    serialize_u16(s, &result->features);
    serialize_u16(s, &result->capacity);
    serialize_u8(s, &result->version);
    SERIALIZE_FLAGS(s, &result->vote_granted, &result->pre_vote);
    return NULL;
}

/* --- InstallSnapshot, TimeoutNow --- */

static const char *install_fields(struct serializer *s, struct frame *frame)
{
    struct raft_install_snapshot *install = &frame->message.install_snapshot;
    serialize_raft(s, &install->term);
    serialize_raft(s, &install->last_index);
    serialize_raft(s, &install->last_term);
    serialize_raft(s, &install->conf_index);
    serialize_u8(s, &install->version);
    serialize_string(s, &frame->configuration);
    serialize_string(s, &frame->description);
    bool possible = install->last_index != 0 && install->last_term != 0 &&
                    install->last_term <= install->term &&
                    install->conf_index <= install->last_index;
    return possible ? NULL : impossible;
}

static const char *timeout_fields(struct serializer *s, struct frame *frame)
{
    struct raft_timeout_now *timeout = &frame->message.timeout_now;
    serialize_raft(s, &timeout->term);
    serialize_raft(s, &timeout->last_log_index);
    serialize_raft(s, &timeout->last_log_term);
    serialize_u8(s, &timeout->version);
    return timeout->term != 0 && timeout->last_log_term <= timeout->term ? NULL : impossible;
}

/* --- Calls and pings --- */

static const char *call_fields(struct serializer *s, struct frame *frame)
{
    bool measures = s->in == NULL && s->out == NULL;
    uint64_t actual = measures ? 0 : entry_checksum(frame->payload);
    uint64_t checksum = actual;
    serialize_u64(s, &frame->call.id);
    serialize_u64(s, &checksum);
    serialize_u32(s, &frame->call.kind);
    return checksum == actual ? NULL : "its body is damaged";
}

static const char *no_fields(struct serializer *s, struct frame *frame)
{
    (void)s;
    (void)frame;
    return NULL;
}

const struct frame_format frame_formats[FRAME_TYPES] = {
    [FRAME_APPEND_ENTRIES] = {"AppendEntries", APPEND_FIELDS, APPEND_FIELDS_MAX,
                              BOUND_ENTRY_BYTES_MAX, CHANNEL_ENTRIES, append_fields},
    [FRAME_APPEND_ENTRIES_RESULT] = {"AppendEntries result", 29, 29, 0, CHANNEL_CONTROL,
                                     append_result_fields},
    [FRAME_REQUEST_VOTE] = {"RequestVote", 34, 34, 0, CHANNEL_CONTROL, vote_fields},
    [FRAME_REQUEST_VOTE_RESULT] = {"RequestVote result", 14, 14, 0, CHANNEL_CONTROL,
                                   vote_result_fields},
    [FRAME_INSTALL_SNAPSHOT] = {"InstallSnapshot", INSTALL_FIELDS,
                                BOUND_SMALL_FRAME_BYTES - FRAME_HEADER, 0, CHANNEL_CONTROL,
                                install_fields},
    [FRAME_TIMEOUT_NOW] = {"TimeoutNow", 25, 25, 0, CHANNEL_CONTROL, timeout_fields},
    [FRAME_REQUEST] = {"request", CALL_FIELDS, CALL_FIELDS, BOUND_CALL_BYTES, CHANNEL_CALLS,
                       call_fields},
    [FRAME_ANSWER] = {"answer", CALL_FIELDS, CALL_FIELDS, BOUND_CALL_BYTES, CHANNEL_CALLS,
                      call_fields},
    /* A ping may use any channel. */
    [FRAME_PING] = {"ping", 0, 0, 0, CHANNEL_CONTROL, no_fields},
};
