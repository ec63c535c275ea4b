#include "storage/model/event_type.h"

#include "base/bounds.h"
#include "base/json_pointer.h"
#include "base/slice_parse.h"
#include "storage/model/command.h"
#include "storage/model/inbox_kinds.h"

/* The places to try for each kind of inbox, in order and separated by spaces. */
#define ATTRIBUTES "type ce-type"
#define PLACES(name, type, ...) ATTRIBUTES " " type,
static const char *const places[] = {[INBOX_NONE] = ATTRIBUTES, INBOX_KINDS(PLACES)};

/* The headers that each kind of inbox keeps. Each list ends with NULL. */
#define KEEPS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define HEADERS(name, type, keeps, ...) keeps,
static const char *const *const kept_headers[] = {[INBOX_NONE] = KEEPS(""), INBOX_KINDS(HEADERS)};

/* Returns whether the webhook came in while its topic had another kind of inbox. */
static bool is_of_other_sender(const struct message *message, enum inbox_kind kind)
{
    struct slice rest = message->attributes, name, value;
    while (attribute_next(&rest, &name, &value) == 0)
        for (const char *const *pattern = kept_headers[kind]; *pattern != NULL; pattern++)
            if (inbox_header_fits(slice_text(*pattern), name))
                return false;
    return message->encoding != ENCODING_NONE;
}

/* Strangers write the payload, so only a short string counts. */
static struct slice text_at(const struct message *message, struct slice place, struct arena *arena)
{
    struct json_token *tokens;
    struct json_value value;
    struct slice text;
    uint32_t count;
    if (place.data[0] != '/')
        return attribute_find(message->attributes, place);
    bool is_found = json_pointer_split(place, arena, BOUND_FILTER_DEPTH, &tokens, &count) == 0 &&
                    json_pointer_find(message->payload, tokens, count, &value) &&
                    value.kind == KIND_STRING && value.span.length <= BOUND_ATTRIBUTE_VALUE &&
                    json_value_text(&value, arena, &text) == 0;
    return is_found ? text : slice_of(NULL, 0);
}

struct event_label event_type_of(const struct message *message, enum inbox_kind kind,
                                 struct arena *arena)
{
    struct slice rest = slice_text(places[is_of_other_sender(message, kind) ? INBOX_NONE : kind]);
    while (rest.length > 0) {
        struct slice place = slice_take_until(&rest, ' ');
        struct slice text = text_at(message, place, arena);
        if (text.length > 0)
            return (struct event_label){arena_copy(arena, text), place};
    }
    return (struct event_label){0};
}
