/* json_values.h - splits a text into messages: each top-level JSON value is one, except that each
 * element of a top-level list is one.
 *
 *     {"a": 1}            {"a": 1}
 *     [2, 3]              2
 *     "x"                 3
 *                         "x"
 *
 * Values point into the text. Thread: any. */
#ifndef POSTOFFICE_CLI_JSON_VALUES_H
#define POSTOFFICE_CLI_JSON_VALUES_H

#include "base/json_scan.h"

struct json_values {
    struct json_scan scan;
    struct json_scan list; /* The scan of the current list. */
    bool whole_lists;      /* A list is one message. */
    bool in_list;
};

struct json_values json_values_of(struct slice text, bool whole_lists);

/* Returns false at the end of the text, or at invalid JSON; values->scan.failure then says what is
 * wrong. */
bool json_values_next(struct json_values *values, struct json_value *ret_value);

#endif
