/* publisher.h - the parts that the files of `postoffice publisher` share. Thread: main. */
#ifndef POSTOFFICE_CLI_PUBLISHER_H
#define POSTOFFICE_CLI_PUBLISHER_H

#include "src/cli/client/client.h"

/* The flags that `create` and `change` share. */
extern const struct flag publisher_flags[];
extern const char list_publishers_command[];

/* Returns /api/publishers/ID followed by `after`, which may be NULL. */
struct encoder publisher_path(const struct invocation *invocation, const char *after);
/* Returns how to call the publisher in the argument: by id and name on a terminal, and
 * otherwise as it was given. */
const char *publisher_argument_label(const struct invocation *invocation);
/* The flag --host, which replaces the argument (publisher_host.c). */
extern const struct flag host_flag[];
/* Returns whether --host is given. Exits with a usage error unless exactly one of it and
 * the argument is given. */
bool publisher_host_is_given(const struct invocation *invocation);
/* Returns the publishers of that host as an array, or NULL after it has reported why there are
 * none. */
json_t *publishers_of_host(const struct invocation *invocation, struct client *client);
/* Prints a publisher; a callback for client_ask(). */
void publisher_show(const struct invocation *invocation, const json_t *data);
/* Two more callbacks for client_ask(), in publisher_preview.c and message_request.c. */
void publisher_show_preview(const struct invocation *invocation, const json_t *data);
void message_show_request(const struct invocation *invocation, const json_t *data);
/* Returns whether max_in_flight has its default, which depends on the other options. */
bool publisher_has_default_in_flight(const json_t *publisher);
/* Returns whether the publisher has no order, although a new one like it would have that by URL. */
bool publisher_lacks_url_order(const json_t *publisher);
/* Returns a new object with the options that differ from their defaults, without the target. */
json_t *publisher_changed_options(const json_t *publisher);

extern const struct subcommand command_publisher_create;
extern const struct subcommand command_publisher_change;
extern const struct subcommand command_publisher_delete;
extern const struct subcommand command_publisher_discard;
extern const struct subcommand command_publisher_errors;
extern const struct subcommand command_publisher_pause;
extern const struct subcommand command_publisher_resume;
extern const struct subcommand command_publisher_test;

#endif
