/* invocation.h - the parsed command line of one call.
 *
 * Flags are looked up by name. A name that the command does not describe is a bug and asserts. All
 * text lives as long as argv and the invocation. Thread: main. */
#ifndef POSTOFFICE_CLI_INVOCATION_H
#define POSTOFFICE_CLI_INVOCATION_H

#include "base/codec.h"
#include "base/json_write.h"
#include "src/definitions/json_tree.h"
#include "subcommand.h"

enum {
    /* No realistic call has this many flags. */
    INVOCATION_VALUES_MAX = 256,
    INVOCATION_ARGUMENTS_MAX = 8,
};

struct invocation_value {
    const struct flag *flag;
    const char *text; /* NULL for a switch. */
    uint64_t number;  /* The value of a FLAG_NUMBER. */
    /* The memory for `text`, if an age such as 1h was converted to a time. */
    char time[TIME_TEXT_SIZE];
};

struct invocation {
    const struct subcommand *root;
    const struct subcommand *command;
    const char *path; /* Such as "postoffice topic create". */
    /* The flags, in the order given. */
    struct invocation_value values[INVOCATION_VALUES_MAX];
    unsigned value_count;
    const char *arguments[INVOCATION_ARGUMENTS_MAX];
    unsigned argument_count;
};

/* Parses argv[1..] by the command's description. Exits after printing help (status 0) or a usage
 * error (status 2). */
void invocation_parse(struct invocation *invocation, int argc, char **argv);

bool flag_given(const struct invocation *invocation, const char *name);
/* Returns the last value given, or NULL. */
const char *flag_text(const struct invocation *invocation, const char *name);
/* Like flag_text(), but falls back to the environment: --data-dir is POSTOFFICE_DATA_DIR. Cleans
 * the value as `serve` does (base/setting_text.h). Returns NULL if it is empty. */
const char *flag_or_variable(const struct invocation *invocation, const char *name);
/* Returns the last value given, or `otherwise`. */
uint64_t flag_number(const struct invocation *invocation, const char *name, uint64_t otherwise);
/* Returns --node-id or its variable; the default is 1. */
uint32_t flag_node_id(const struct invocation *invocation);
/* Returns NULL if the argument was not given. */
const char *argument_at(const struct invocation *invocation, unsigned index);

/* Returns a request body with a member for each given PLACE_BODY flag. An empty value becomes null,
 * which means the default. The caller releases it. Exits with a usage error if a value is
 * invalid. */
json_t *flag_body(const struct invocation *invocation);
/* Returns an object with the member names of flag_body(), but without values. It reads no
 * file, because that may be a pipe which flag_body() has emptied. */
json_t *flag_names(const struct invocation *invocation);
/* Appends the given PLACE_QUERY and PLACE_SELECTOR flags to the path, as "?a=b&c=d". */
void flag_query(const struct invocation *invocation, struct encoder *path);

/* Appends the flag or argument that sets a member of the request, such as "--seconds-timeout" for
 * seconds_timeout and "NAME" for name. Returns false if there is none. */
bool flag_of_member(const struct invocation *invocation, struct slice member, struct encoder *out);

/* Returns whether the text is a whole number that fits a JSON integer. */
bool is_number(const char *text);

/* Prints "postoffice topic create: MESSAGE" and how to get help, then exits with status 2. */
[[noreturn]] void usage_error(const struct invocation *invocation, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Flushes standard output. Returns false if output was lost, and reports that once. */
bool output_flush(void);

#endif
