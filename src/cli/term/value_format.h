/* value_format.h - formats one JSON value of an answer for people.
 *
 * Control characters are escaped (terminal.h), so that a server cannot act on the terminal.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_VALUE_FORMAT_H
#define POSTOFFICE_CLI_VALUE_FORMAT_H

#include "base/codec.h"
#include "src/definitions/json_tree.h"

enum value_kind {
    VALUE_TEXT, /* Text that may be truncated. */
    /* Text that is shortened so that names still differ (shorten.h). */
    VALUE_NAME,
    VALUE_TARGET,  /* A URL. A terminal shows it without its scheme, and keeps its host. */
    VALUE_LIMIT,   /* Like VALUE_TEXT, but null is shown as *, meaning all. */
    VALUE_WORD,    /* Text that is never truncated, such as an id or a role. */
    VALUE_NUMBER,  /* A number, aligned right. */
    VALUE_BACKLOG, /* A number that json_backlog_prefix() qualifies, aligned right. */
    VALUE_SIZE,    /* A number of bytes, shown as 71.6 GiB and aligned right. */
    VALUE_STATE,   /* A state, shown in its colour. */
    VALUE_TIME,    /* A time in UTC, to the second. */
    VALUE_AGE,     /* The time since then: 5s, 12m, 3h, 9d. */
    /* The unfinished deliveries of a message: "2:dead 3:retrying". */
    VALUE_DELIVERIES,
    VALUE_ERROR, /* The text of a delivery's error. Without one, a terminal shows its status. */
};

/* Appends the value, or "-" if it is null or missing. A list of strings is separated by commas. */
void value_format(struct encoder *out, enum value_kind kind, const json_t *value);
/* Appends a duration as VALUE_AGE shows it. */
void value_format_duration(struct encoder *out, long long seconds);

/* Returns whether VALUE_DELIVERIES shows this delivery. */
bool value_is_undelivered(const json_t *delivery);

/* Returns the member at a path such as "last_error.text", or NULL. */
json_t *json_below(const json_t *object, const char *path);

/* Returns a string member, or "-" if there is none. */
const char *json_text_of(const json_t *object, const char *name);
/* Returns an integer member, or 0 if there is none. */
long long json_count_of(const json_t *object, const char *name);
/* Returns "up to " if a filter may yet exclude some of the object's waiting messages, or else "". */
const char *json_backlog_prefix(const json_t *object);

#endif
