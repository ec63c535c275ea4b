#include "value_format.h"

#include "base/clock.h"
#include "base/endpoint.h"
#include "base/quantity.h"
#include "terminal.h"

#include <stdlib.h>
#include <time.h>

/* Offsets in YYYY-MM-DDThh:mm:ss.sssZ. */
enum { TIME_DATE = 10, TIME_SECONDS = 19 };

static void add_time(struct encoder *out, const char *text)
{
    if (strlen(text) < TIME_SECONDS || text[TIME_DATE] != 'T') {
        terminal_escape(out, slice_text(text));
        return;
    }
    terminal_escape(out, slice_of(text, TIME_DATE));
    encoder_u8(out, ' ');
    terminal_escape(out, slice_of(text + TIME_DATE + 1, TIME_SECONDS - TIME_DATE - 1));
}

void value_format_duration(struct encoder *out, long long seconds)
{
    if (seconds < 60)
        encoder_print(out, "%llds", seconds);
    else if (seconds < 60 * 60)
        encoder_print(out, "%lldm", seconds / 60);
    else if (seconds < 48 * 60 * 60)
        encoder_print(out, "%lldh", seconds / (60 * 60));
    else
        encoder_print(out, "%lldd", seconds / (24 * 60 * 60));
}

/* The node's clock may be ahead of ours, so a time in the future counts as now. */
static void add_age(struct encoder *out, const char *text)
{
    struct tm parts = {0};
    if (strptime(text, "%Y-%m-%dT%H:%M:%S", &parts) == NULL) {
        terminal_escape(out, slice_text(text));
        return;
    }
    long long passed = (long long)(clock_wall_ms() / 1000) - (long long)timegm(&parts);
    if (passed < 0)
        passed = 0;
    value_format_duration(out, passed);
}

static void add_size(struct encoder *out, json_int_t bytes)
{
    char text[QUANTITY_TEXT_SIZE];
    encoder_print(out, "%s", quantity_bytes_text((uint64_t)bytes, text));
}

static void add_string(struct encoder *out, enum value_kind kind, const json_t *value)
{
    const char *text = json_string_value(value);
    const char *json = json_tree_verbatim(text);
    struct slice whole = slice_of(text, json_string_length(value));
    if (kind == VALUE_TARGET && terminal_is_output())
        (void)endpoint_take_scheme(&whole);
    if (json != NULL && kind == VALUE_NUMBER)
        encoder_print(out, "%.1f", strtod(json, NULL));
    else if (json != NULL)
        terminal_escape_json(out, slice_text(json));
    else if (kind == VALUE_TIME)
        add_time(out, text);
    else if (kind == VALUE_AGE)
        add_age(out, text);
    else
        terminal_escape(out, whole);
}

/* Adds a list of strings, separated by commas. Returns false for any other list. */
static bool add_list(struct encoder *out, const json_t *list)
{
    size_t i;
    json_t *item;
    json_array_foreach(list, i, item) if (!json_is_string(item)) return false;
    json_array_foreach(list, i, item)
    {
        if (i > 0)
            encoder_bytes(out, slice_text(","));
        add_string(out, VALUE_TEXT, item);
    }
    return i > 0;
}

bool value_is_undelivered(const json_t *delivery)
{
    const char *state = json_text_of(delivery, "state");
    return strcmp(state, "delivered") != 0 && strcmp(state, "filtered") != 0;
}

static void add_names(struct encoder *out, const json_t *deliveries, bool with_ids)
{
    size_t i;
    json_t *delivery;
    bool any = false;
    json_array_foreach(deliveries, i, delivery)
    {
        const json_t *name = json_object_get(delivery, "publisher_name");
        if (!value_is_undelivered(delivery) || !json_is_string(name))
            continue;
        encoder_print(out, "%s", any ? ", " : " (");
        if (with_ids) {
            value_format(out, VALUE_WORD, json_object_get(delivery, "publisher"));
            encoder_print(out, ": ");
        }
        value_format(out, VALUE_WORD, name);
        any = true;
    }
    if (any)
        encoder_u8(out, ')');
}

static void add_deliveries(struct encoder *out, const json_t *deliveries)
{
    size_t i, count = 0;
    json_t *delivery;
    json_array_foreach(deliveries, i, delivery)
    {
        if (!value_is_undelivered(delivery))
            continue;
        encoder_print(out, "%s", count++ > 0 ? " " : "");
        value_format(out, VALUE_WORD, json_object_get(delivery, "publisher"));
        encoder_u8(out, ':');
        terminal_escape(out, slice_text(json_text_of(delivery, "state")));
    }
    if (count == 0)
        encoder_u8(out, '-');
    /* After all states, because a narrow column loses its end. */
    add_names(out, deliveries, count > 1);
}

static void add_error(struct encoder *out, const json_t *error)
{
    const json_t *text = json_object_get(error, "text");
    long long status = json_count_of(error, "status");
    if (json_string_length(text) == 0 && status != 0 && terminal_is_output())
        encoder_print(out, "status %lld", status);
    else
        value_format(out, VALUE_TEXT, text);
}

void value_format(struct encoder *out, enum value_kind kind, const json_t *value)
{
    if (value == NULL || json_is_null(value)) {
        encoder_u8(out, kind == VALUE_LIMIT ? '*' : '-');
    } else if (kind == VALUE_DELIVERIES) {
        add_deliveries(out, value);
    } else if (kind == VALUE_ERROR) {
        add_error(out, value);
    } else if (json_is_string(value)) {
        add_string(out, kind, value);
    } else if (json_is_boolean(value)) {
        encoder_print(out, "%s", json_is_true(value) ? "yes" : "no");
    } else if (json_is_integer(value) && kind == VALUE_SIZE) {
        add_size(out, json_integer_value(value));
    } else if (json_is_integer(value)) {
        encoder_print(out, "%lld", (long long)json_integer_value(value));
    } else if (!json_is_array(value) || !add_list(out, value)) {
        char *text = json_tree_text(value);
        terminal_escape_json(out, slice_text(text));
        free(text);
    }
}

json_t *json_below(const json_t *object, const char *path)
{
    const char *dot;
    while ((dot = strchr(path, '.')) != NULL) {
        object = json_object_getn(object, path, (size_t)(dot - path));
        path = dot + 1;
    }
    return json_object_get(object, path);
}

const char *json_text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "-";
}

long long json_count_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

const char *json_backlog_prefix(const json_t *object)
{
    return json_count_of(object, "unexamined") > 0 ? "up to " : "";
}
