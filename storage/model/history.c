#include "history.h"

#include "base/serialize.h"

const char *history_type_text(enum history_type type)
{
    switch (type) {
        HISTORY_TYPES(ENUM_TEXT)
    }
    return "unknown";
}

bool history_type_find(struct slice text, enum history_type *ret_type)
{
    for (int type = HISTORY_TOPIC; type <= HISTORY_SECRETS; type++) {
        if (!slice_is(text, history_type_text((enum history_type)type)))
            continue;
        *ret_type = (enum history_type)type;
        return true;
    }
    return false;
}

const char *history_action_text(enum history_action action)
{
    switch (action) {
        HISTORY_ACTIONS(ENUM_TEXT)
    }
    return "unknown";
}

static void history_row_serialize(struct serializer *s, struct history_row *row)
{
    serialize_u64(s, &row->time_ms);
    serialize_enum(s, &row->type, HISTORY_SECRETS);
    serialize_enum(s, &row->action, HISTORY_ELECTED);
    serialize_check(s, row->type != 0 && row->action != 0);
    serialize_u32(s, &row->publisher_id);
    serialize_u32(s, &row->node_id);
    serialize_enum(s, &row->class, ATTEMPT_CLASS_LAST);
    serialize_u16(s, &row->status);
    serialize_string(s, &row->topic);
    serialize_string(s, &row->who);
    serialize_string(s, &row->detail);
}
DEFINE_ENCODER(history_row_encode, struct history_row, history_row_serialize)
DEFINE_DECODER(history_row_decode, struct history_row, history_row_serialize)
