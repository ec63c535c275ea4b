/* value_format.h - formats one JSON value of an answer for people.
 *
 * Control characters are escaped (terminal.h), so that a server cannot act on the terminal.
 * Thread: main. */
#ifndef POSTOFFICE_CLI_CELL_H
#define POSTOFFICE_CLI_CELL_H

#include "base/codec.h"
#include "src/definitions/json_tree.h"

enum cell_kind {
    CELL_TEXT, /* Text that may be truncated. */
    /* Text that is shortened so that names still differ (shorten.h). */
    CELL_NAME,
    CELL_LIMIT,  /* Like VALUE_TEXT, but null is shown as *, meaning all. */
    CELL_WORD,   /* Text that is never truncated, such as an id or a role. */
    CELL_NUMBER, /* A number, aligned right. */
    CELL_SIZE,   /* A number of bytes, shown as 71.6 GiB and aligned right. */
    CELL_STATE,  /* A state, shown in its colour. */
    CELL_TIME,   /* A time in UTC, to the second. */
    CELL_AGE,    /* The time since then: 5s, 12m, 3h, 9d. */
    /* The unfinished deliveries of a message: "2:dead 3:retrying". */
    CELL_DELIVERIES,
};

/* Appends the value, or "-" if it is null or missing. A list of strings is separated by
 * commas. */
void cell_add(struct encoder *out, enum cell_kind kind, const json_t *value);

/* Returns the member at a path such as "last_error.text", or NULL. */
json_t *json_below(const json_t *object, const char *path);

/* Returns a string member, or "-" if there is none. */
const char *json_text_of(const json_t *object, const char *name);
/* Returns an integer member, or 0 if there is none. */
long long json_count_of(const json_t *object, const char *name);

#endif
