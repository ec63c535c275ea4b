/* The envelope of commands. Their bodies are in command_body.c, messages in message.c. */
#include "command.h"

#include "audit.h"
#include "idempotency.h"

#include <assert.h>

enum {
    ENVELOPE_FLAGS_OFFSET = 2,
    ENVELOPE_LENGTH_OFFSET = 4,
    ENVELOPE_TIME_OFFSET = 8,
    ENVELOPE_KEYS_MAX_OFFSET = 16,
};

/* Returns the flags that the type may have. Any other is that of a newer program. */
static uint16_t flags_known(uint8_t type)
{
    if (type == COMMAND_MESSAGES)
        return COMMAND_KEYED | COMMAND_WINDOW | COMMAND_LINKED | COMMAND_AFTER_DUE;
    if (type == COMMAND_REPLAY_START)
        return COMMAND_KEYED | COMMAND_WINDOW | COMMAND_SIGNED;
    enum audit_action action;
    return type == COMMAND_MEMBERS || audit_action_of(type, &action) ? COMMAND_SIGNED : 0;
}

/* Splits a flag's field off the front of the body. */
static int take_field(struct command *command, struct slice *ret_field)
{
    struct decoder in = decoder_of(command->body);
    *ret_field = decoder_bytes(&in, decoder_u16(&in));
    command->body = decoder_bytes(&in, decoder_left(&in));
    return in.failed ? ERR_CORRUPT : 0;
}

static int take_author(struct command *command)
{
    struct slice field;
    if (take_field(command, &field) != 0)
        return ERR_CORRUPT;
    struct decoder in = decoder_of(field);
    command->author.who = decoder_bytes(&in, decoder_u8(&in));
    command->author.request_id = decoder_bytes(&in, decoder_left(&in));
    return in.failed || command->author.who.length == 0 ? ERR_CORRUPT : 0;
}

static int take_window(struct command *command)
{
    if (command->body.length < sizeof command->window_ms)
        return ERR_CORRUPT;
    size_t rest = command->body.length - sizeof command->window_ms;
    command->window_ms = get_u32(command->body.data + rest);
    command->body.length = rest;
    return command->window_ms == 0 || command->window_ms > IDEMPOTENCY_KEPT_MS ? ERR_CORRUPT : 0;
}

int command_next(struct slice *entry, struct command *ret_command)
{
    if (entry->length == 0)
        return ERR_END;
    struct decoder in = decoder_of(*entry);
    struct command command = {.version = decoder_u8(&in)};
    command.type = decoder_u8(&in);
    command.flags = decoder_u16(&in);
    uint32_t length = decoder_u32(&in);
    command.time_ms = decoder_u64(&in);
    command.keys_max = decoder_u32(&in);
    command.body = decoder_bytes(&in, length);
    if (in.failed || command.version == 0)
        return ERR_CORRUPT;
    if (command.version != COMMAND_VERSION ||
        (command.flags != 0 && (command.flags & ~(flags_known(command.type) | COMMAND_HELD)) != 0))
        return ERR_VERSION;
    if ((command.flags & COMMAND_KEYED) != 0 && take_field(&command, &command.idempotency) != 0)
        return ERR_CORRUPT;
    if ((command.flags & COMMAND_SIGNED) != 0 && take_author(&command) != 0)
        return ERR_CORRUPT;
    if ((command.flags & COMMAND_LINKED) != 0 && take_field(&command, &command.link) != 0)
        return ERR_CORRUPT;
    if ((command.flags & COMMAND_WINDOW) != 0 && take_window(&command) != 0)
        return ERR_CORRUPT;
    entry->data += in.offset;
    entry->length -= in.offset;
    *ret_command = command;
    return 0;
}

int command_error(struct error *error, int code, const char *command)
{
    return error_set(error, code, "%s command: %s", command, error_text(code));
}

size_t command_begin(struct encoder *out, enum command_type type, uint64_t time_ms)
{
    size_t begun = out->length;
    encoder_u8(out, COMMAND_VERSION);
    encoder_u8(out, (uint8_t)type);
    encoder_u16(out, 0);
    encoder_u32(out, 0);
    encoder_u64(out, time_ms);
    encoder_u32(out, 0);
    assert(out->length - begun == COMMAND_ENVELOPE_SIZE);
    return begun;
}

void command_flag(struct encoder *out, size_t begun, enum command_flag flag)
{
    uint8_t *flags = out->data + begun + ENVELOPE_FLAGS_OFFSET;
    put_u16(flags, (uint16_t)(get_u16(flags) | flag));
}

void command_set_time(struct encoder *out, size_t begun, uint64_t time_ms)
{
    put_u64(out->data + begun + ENVELOPE_TIME_OFFSET, time_ms);
}

void command_set_keys_max(struct encoder *out, size_t begun, uint32_t keys_max)
{
    put_u32(out->data + begun + ENVELOPE_KEYS_MAX_OFFSET, keys_max);
}

void command_add_window(struct encoder *out, size_t begun, uint32_t window_ms)
{
    encoder_u32(out, window_ms);
    command_flag(out, begun, COMMAND_WINDOW);
    command_end(out, begun);
}

void command_end(struct encoder *out, size_t begun)
{
    size_t length = out->length - begun - COMMAND_ENVELOPE_SIZE;
    assert(length <= UINT32_MAX);
    put_u32(out->data + begun + ENVELOPE_LENGTH_OFFSET, (uint32_t)length);
}

void command_sign(struct encoder *out, size_t begun, const struct author *author)
{
    size_t body_at = begun + COMMAND_ENVELOPE_SIZE;
    if (get_u16(out->data + begun + ENVELOPE_FLAGS_OFFSET) & COMMAND_KEYED)
        body_at += 2 + (size_t)get_u16(out->data + body_at);
    size_t body_size = out->length - body_at;
    size_t field = 1 + author->who.length + author->request_id.length;
    assert(author->who.length > 0 && author->who.length <= UINT8_MAX && field <= UINT16_MAX);
    encoder_extend(out, 2 + field);
    uint8_t *at = out->data + body_at;
    memmove(at + 2 + field, at, body_size);
    put_u16(at, (uint16_t)field);
    at[2] = (uint8_t)author->who.length;
    memcpy(at + 3, author->who.data, author->who.length);
    if (author->request_id.length > 0)
        memcpy(at + 3 + author->who.length, author->request_id.data, author->request_id.length);
    command_flag(out, begun, COMMAND_SIGNED);
    command_end(out, begun);
}
