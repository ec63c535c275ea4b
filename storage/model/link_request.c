#include "link_request.h"

#include "command.h"

#include <xxhash.h>

enum { LINK_VERSION = 1 };

static void head_serialize(struct serializer *s, struct link_head *head)
{
    uint8_t version = LINK_VERSION;
    serialize_u8(s, &version);
    serialize_check_known(s, version <= LINK_VERSION);
    SERIALIZE_FLAGS(s, &head->test, &head->again, &head->idle, &head->rewinds, &head->continues,
                    &head->has_met, &head->lacks);
    serialize_u64(s, &head->id_space);
    serialize_u32(s, &head->topic_id);
    serialize_u32(s, &head->publisher_id);
    serialize_u32(s, &head->beat_seconds);
    serialize_u64(s, &head->next);
    serialize_u64(s, &head->acknowledged);
    serialize_u64(s, &head->resent_upto);
    serialize_check(s, version != 0 && head->id_space != 0 && head->beat_seconds != 0);
}
DEFINE_ENCODER(link_head_encode, struct link_head, head_serialize)

int link_head_next(struct slice *body, struct link_head *ret_head)
{
    struct decoder in = decoder_of(*body);
    struct serializer s = {.in = &in};
    *ret_head = (struct link_head){0};
    head_serialize(&s, ret_head);
    serialize_rest(&s, body);
    return serializer_result(&s);
}

static void line_serialize(struct serializer *s, struct link_line *line)
{
    serialize_u64(s, &line->position);
    serialize_u32(s, &line->replay_id);
    SERIALIZE_FLAGS(s, &line->doubt, &line->is_brief, &line->is_hashed);
}

static uint64_t origin_space(uint64_t id_space, const struct message *message, bool is_hashed)
{
    return is_hashed ? id_space_hashed(id_space, id_source_of(message))
                     : provenance_origin_space(id_space, message);
}

void link_line_encode(struct encoder *out, const struct link_line *line,
                      const struct link_sender *sender, struct encoder *scratch)
{
    struct message message = line->message;
    struct provenance provenance = {
        .id_space = sender->message_space, .id = message.id, .received_ms = message.received_ms};
    struct link_line own = {
        .position = line->position, .replay_id = line->replay_id, .doubt = line->doubt};
    bool is_relayed = message_provenance(&message, &provenance);
    own.is_brief = sender->has_met && !is_relayed && message.id >= sender->origins_from &&
                   (!sender->is_hashed || sender->centre_hashes);
    own.is_hashed = own.is_brief && sender->is_hashed;
    bool is_mixed = !own.is_brief && message.id >= sender->origins_from;
    if (!is_relayed && is_mixed)
        provenance.id_space = origin_space(provenance.id_space, &message, sender->is_hashed);
    /* Before the restore the site had another link, whose mark the centre cannot use. */
    provenance.maybe_duplicate |= sender->message_space != sender->id_space;
    scratch->length = 0;
    provenance_encode(scratch, &provenance);
    /* `via` comes last. */
    encoder_u64(scratch, provenance_place(sender->id_space, sender->topic) ^
                             (is_mixed ? (uint32_t)message.id : 0));
    message.provenance = encoder_slice(scratch);
    message.topic_id = 0;
    message.cancelled = false; /* It was retried, and a centre of 0.5.0 would keep the flag. */
    line_serialize(&(struct serializer){.out = out}, &own);
    encoder_u32(out, (uint32_t)message_encoded_size(&message));
    message_encode(out, &message);
}

size_t link_line_size(const struct message *message)
{
    enum { AROUND = 17, NEW_PROVENANCE = 38 };
    return AROUND + NEW_PROVENANCE + message_encoded_size(message);
}

/* The whole record counts: a site that was set back without a restore gives ids out again. */
static uint64_t fingerprint_of(const struct link_line *line, struct slice record)
{
    return XXH3_64bits_withSeed(record.data, record.length,
                                line->position ^ (uint64_t)line->replay_id << 40);
}

/* Does what link_line_encode() has left out. */
static void complete(struct link_line *line, uint8_t *flags)
{
    enum { ID_SPACE_OFFSET = 1 }; /* Behind the flags. */
    struct provenance *provenance = &line->provenance;
    struct message published = line->message;
    if (provenance->via.length != sizeof(uint64_t))
        return;
    *flags = line->doubt; /* The body may be read again. */
    published.id = provenance->id;
    published.received_ms = provenance->received_ms;
    provenance->id_space = origin_space(provenance->id_space, &published, line->is_hashed);
    put_u64(serialize_const(line->message.provenance.data + ID_SPACE_OFFSET), provenance->id_space);
    put_u64(serialize_const(provenance->via.data),
            get_u64(provenance->via.data) ^ (uint32_t)provenance->id);
}

int link_line_next(struct slice *body, struct link_line *ret_line)
{
    struct decoder in = decoder_of(*body);
    struct serializer s = {.in = &in};
    struct slice record = {0};
    if (body->length == 0)
        return ERR_END;
    *ret_line = (struct link_line){0};
    line_serialize(&s, ret_line);
    size_t flags_end = in.offset;
    serialize_string(&s, &record);
    serialize_rest(&s, body);
    int rc = serializer_result(&s);
    if (rc != 0)
        return rc;
    struct slice rest = record;
    rc = message_next(&rest, &ret_line->message);
    if (rc == ERR_END || (rc == 0 && rest.length > 0))
        rc = ERR_CORRUPT;
    ret_line->code =
        rc != 0 ? rc : provenance_decode(ret_line->message.provenance, &ret_line->provenance);
    if (ret_line->code == 0 && ret_line->is_brief)
        complete(ret_line, serialize_const(in.input.data + flags_end - 1));
    ret_line->fingerprint = fingerprint_of(ret_line, record);
    return 0;
}
