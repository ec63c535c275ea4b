#include "json_tree.h"

#include "base/bounds.h"
#include "base/json_scan.h"
#include "base/json_write.h"

#include <errno.h>
#include <stdlib.h>

enum {
    VERBATIM = 0xff,
    /* An answer adds a few levels around the deepest value of a request. */
    DEPTH_MAX = BOUND_JSON_DEPTH + 16,
};

const char *json_tree_verbatim(const char *text)
{
    return text != NULL && (uint8_t)text[0] == VERBATIM ? text + 1 : NULL;
}

/* ---- Reading ---- */

struct reader {
    struct json_scan scan;
    struct arena arena;
    bool unique;
};

static struct slice verbatim(struct reader *reader, struct slice json)
{
    uint8_t *text = arena_take(&reader->arena, json.length + 2);
    text[0] = VERBATIM;
    memcpy(text + 1, json.data, json.length);
    text[json.length + 1] = '\0';
    return slice_of(text, json.length + 1);
}

static json_t *string_of(struct slice text)
{
    return json_stringn_nocheck(text.length > 0 ? (const char *)text.data : "", text.length);
}

static json_t *read_number(struct reader *reader, struct slice json)
{
    struct slice kept = verbatim(reader, json);
    char *end;
    errno = 0;
    long long number = strtoll((const char *)kept.data + 1, &end, 10);
    return errno == 0 && *end == '\0' ? json_integer(number) : string_of(kept);
}

static json_t *read_scalar(struct reader *reader)
{
    struct json_value value;
    struct slice text;
    if (!json_scan_value(&reader->scan, &value))
        return NULL;
    if (value.kind == KIND_NUMBER)
        return read_number(reader, value.span);
    if (value.kind != KIND_STRING)
        return value.kind == KIND_NULL ? json_null() : json_boolean(value.kind == KIND_TRUE);
    if (json_value_text(&value, &reader->arena, &text) != 0)
        text = verbatim(reader, value.span);
    return string_of(text);
}

static json_t *read_value(struct reader *reader, unsigned depth);

static const char *name_of(struct reader *reader, const struct json_value *name)
{
    struct slice text;
    if (json_value_text(name, &reader->arena, &text) != 0 ||
        memchr(text.data, '\0', text.length) != NULL)
        return (const char *)verbatim(reader, name->span).data;
    return text.length == 0 ? "" : (const char *)arena_copy(&reader->arena, text).data;
}

static json_t *read_object(struct reader *reader, unsigned depth)
{
    json_t *object = json_object();
    struct json_value name;
    json_scan_enter(&reader->scan, KIND_OBJECT);
    while (json_scan_name(&reader->scan, &name)) {
        const char *key = name_of(reader, &name);
        if (reader->unique && json_object_get(object, key) != NULL) {
            reader->scan.at = name.span.data;
            reader->scan.failure = "the object has this name twice";
            break;
        }
        json_object_set_new_nocheck(object, key, read_value(reader, depth + 1));
        json_scan_leave(&reader->scan, KIND_OBJECT);
    }
    return object;
}

static json_t *read_array(struct reader *reader, unsigned depth)
{
    json_t *array = json_array();
    json_scan_enter(&reader->scan, KIND_ARRAY);
    while (json_scan_next(&reader->scan)) {
        json_array_append_new(array, read_value(reader, depth + 1));
        json_scan_leave(&reader->scan, KIND_ARRAY);
    }
    return array;
}

/* If the scan fails, this returns NULL or an incomplete value. */
static json_t *read_value(struct reader *reader, unsigned depth)
{
    uint8_t first = json_scan_peek(&reader->scan);
    if (depth > DEPTH_MAX) {
        reader->scan.failure = "it is nested too deeply";
        return NULL;
    }
    if (first == '{')
        return read_object(reader, depth);
    return first == '[' ? read_array(reader, depth) : read_scalar(reader);
}

static void set_error(const struct json_scan *scan, struct error *error)
{
    size_t line = 1, column = 1;
    for (const uint8_t *at = scan->start; at < scan->at; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + ((*at & 0xc0) != 0x80);
    }
    error_set(error, ERR_INVALID, "line %zu, column %zu: %s", line, column, scan->failure);
}

json_t *json_tree_read(struct slice text, bool unique, struct error *error)
{
    struct reader reader = {.scan = json_scan_foreign(text), .unique = unique};
    json_t *value = read_value(&reader, 0);
    arena_close(&reader.arena);
    if (json_scan_end(&reader.scan))
        return value;
    set_error(&reader.scan, error);
    json_decref(value);
    return NULL;
}

/* ---- Writing ---- */

struct writer {
    struct encoder out;
    bool indents;
};

static void write_string(struct writer *writer, const char *text, size_t length)
{
    struct json_writer json = json_writer_of(&writer->out);
    if (json_tree_verbatim(text) != NULL)
        json_write_raw(&json, slice_of(text + 1, length - 1));
    else
        json_write_text(&json, slice_of(text, length));
}

/* Writes a bracket or comma, and starts a new line if the output is indented. */
static void write_break(struct writer *writer, const char *before, int depth)
{
    encoder_print(&writer->out, writer->indents ? "%s\n%*s" : "%s", before, 2 * depth, "");
}

static void write_value(struct writer *writer, const json_t *value, int depth);

static void write_object(struct writer *writer, const json_t *object, int depth)
{
    const char *before = "{";
    const char *name;
    json_t *member;
    json_object_foreach((json_t *)object, name, member)
    {
        write_break(writer, before, depth + 1);
        write_string(writer, name, strlen(name));
        encoder_bytes(&writer->out, slice_text(writer->indents ? ": " : ":"));
        write_value(writer, member, depth + 1);
        before = ",";
    }
    write_break(writer, "", depth);
    encoder_u8(&writer->out, '}');
}

static void write_array(struct writer *writer, const json_t *array, int depth)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        write_break(writer, i == 0 ? "[" : ",", depth + 1);
        write_value(writer, json_array_get(array, i), depth + 1);
    }
    write_break(writer, "", depth);
    encoder_u8(&writer->out, ']');
}

static void write_value(struct writer *writer, const json_t *value, int depth)
{
    char plain[32];
    if (json_object_size(value) > 0)
        write_object(writer, value, depth);
    else if (json_array_size(value) > 0)
        write_array(writer, value, depth);
    else if (json_is_string(value))
        write_string(writer, json_string_value(value), json_string_length(value));
    else
        encoder_bytes(&writer->out,
                      slice_of(plain, json_dumpb(value, plain, sizeof plain, JSON_ENCODE_ANY)));
}

static char *text_of(const json_t *value, bool indents)
{
    struct writer writer = {.indents = indents};
    if (value == NULL)
        return NULL;
    write_value(&writer, value, 0);
    char *text = memory_text(encoder_text(&writer.out));
    encoder_close(&writer.out);
    return text;
}

char *json_tree_text(const json_t *value)
{
    return text_of(value, false);
}

char *json_tree_indented(const json_t *value)
{
    return text_of(value, true);
}
