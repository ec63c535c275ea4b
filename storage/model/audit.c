#include "audit.h"

#include "base/error.h"
#include "base/slice_parse.h"
#include "command.h"

#include <inttypes.h>
#include <stdio.h>

static const struct {
    const char *text;
    enum audit_kind kind;
    enum command_type command;
    enum history_action history;
} actions[] = {
#define ACTION_ROW(name, number, ...) [name] = {__VA_ARGS__},
    AUDIT_ACTIONS(ACTION_ROW)
#undef ACTION_ROW
};

const char *audit_action_text(enum audit_action action)
{
    return actions[action].text;
}

bool audit_action_is(enum audit_action action, struct slice text)
{
    return slice_has_part(slice_text(actions[action].text), text);
}

enum audit_kind audit_kind_of(enum audit_action action)
{
    return actions[action].kind;
}

enum history_action audit_history_action(enum audit_action action)
{
    return actions[action].history;
}

bool audit_action_of(uint8_t command_type, enum audit_action *ret_action)
{
    for (unsigned action = 1; command_type != 0 && action <= AUDIT_ACTION_LAST; action++) {
        if (actions[action].command == command_type) {
            *ret_action = action;
            return true;
        }
    }
    return false;
}

static void audit_row_serialize(struct serializer *s, struct audit_row *row)
{
    serialize_u64(s, &row->time_ms);
    serialize_enum(s, &row->action, AUDIT_ACTION_LAST);
    serialize_check(s, row->action != 0);
    serialize_u64(s, &row->subject_id);
    serialize_string(s, &row->subject_name);
    serialize_string(s, &row->who);
    serialize_string(s, &row->request_id);
    serialize_string(s, &row->before);
    serialize_string(s, &row->after);
    if (serialize_has_more(s, row->changed.length > 0 || row->topic.length > 0))
        serialize_string(s, &row->changed);
    if (serialize_has_more(s, row->topic.length > 0))
        serialize_string(s, &row->topic);
}
DEFINE_ENCODER(audit_row_encode, struct audit_row, audit_row_serialize)
DEFINE_DECODER(audit_row_decode, struct audit_row, audit_row_serialize)

struct slice audit_subject(const struct audit_row *row, char text[AUDIT_SUBJECT_SIZE])
{
    static const char *const kinds[] = {
        [AUDIT_OF_TOPIC] = "topic",     [AUDIT_OF_PUBLISHER] = "publisher",
        [AUDIT_OF_MESSAGE] = "message", [AUDIT_OF_REPLAY] = "replay",
        [AUDIT_OF_TOKEN] = "token",     [AUDIT_OF_LEADER] = "node",
        [AUDIT_OF_MEMBER] = "node"};
    const char *kind = kinds[audit_kind_of(row->action)];
    int length = row->subject_name.length > 0
                     ? snprintf(text, AUDIT_SUBJECT_SIZE, "%s/%.*s", kind,
                                (int)row->subject_name.length, row->subject_name.data)
                     : snprintf(text, AUDIT_SUBJECT_SIZE, "%s/%" PRIu64, kind, row->subject_id);
    return slice_of(text,
                    (size_t)length < AUDIT_SUBJECT_SIZE ? (size_t)length : AUDIT_SUBJECT_SIZE - 1);
}
