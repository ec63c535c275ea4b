/* query_string.h - the parameters behind the question mark.
 *
 * Every parameter must be known to its route and given once, unless the route
 * lets it repeat; values are percent-decoded (a plus is a space). What does not
 * fit is named in the problem. Thread: any. */
#ifndef POSTOFFICE_HTTP_QUERY_STRING_H
#define POSTOFFICE_HTTP_QUERY_STRING_H

#include "base/memory.h"
#include "http/problem.h"

/* Beyond it a request is refused: more than any search needs. */
enum { QUERY_PARAMETERS_MAX = 32 };

struct query_string {
    struct {
        const char *name; /* NUL-terminated, in the arena. */
        struct slice value;
    } parameters[QUERY_PARAMETERS_MAX];
    unsigned count;
};

/* A segment of a path (RFC 3986, section 2.1); NUL-terminated, in the arena.
 * False: a percent sign without two digits. */
bool percent_decode(struct slice text, struct arena *arena, struct slice *ret);

/* `known`: names, comma separated; one that ends with an asterisk stands for
 * all that begin so, one that ends with a plus may be given several times.
 * Errors go to `problem`. */
void query_string_parse(struct slice text, const char *known,
                        struct arena *arena, struct query_string *ret_query,
                        struct problem *problem);

/* False when it is not given. */
bool query_string_get(const struct query_string *query, const char *name,
                      struct slice *ret_value);

/* Finds the next value of a parameter that may repeat, from `*at` on (0 at
 * first), and moves `*at` behind it. False when there is none. */
bool query_string_next(const struct query_string *query, const char *name,
                       unsigned *at, struct slice *ret_value);

/* A time; 0 when it is not given. The epoch itself stands for nothing in a
 * search, the moment behind it says the same. */
void query_string_time(const struct query_string *query, const char *name,
                       uint64_t *ret_ms, struct problem *problem);

void query_string_limit(const struct query_string *query, uint32_t *ret_limit,
                        struct problem *problem);
/* Reads a number from 1 to BOUND_LIST_LIMIT, if the parameter is there. */
void query_string_count(const struct query_string *query, const char *name,
                        uint32_t *count, struct problem *problem);
/* Lists: `limit` (1 to BOUND_LIST_LIMIT) and `cursor`, an opaque text made by
 * cursor_format(), which knows the kind of list that it is for. */
enum { CURSOR_SIZE = 20, CURSOR_DIGITS = 16 };
void cursor_format(char text[CURSOR_SIZE], char kind, uint64_t number);
/* Takes one number, as hexadecimal digits, off the front. */
bool cursor_number(struct slice *text, uint64_t *ret_number);
/* `*ret_number` is 0 without a cursor, and at most `highest`. */
void query_string_page(const struct query_string *query, char kind,
                       uint64_t highest, uint64_t *ret_number,
                       uint32_t *ret_limit, struct problem *problem);

#endif
