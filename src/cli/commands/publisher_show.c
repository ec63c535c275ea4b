/* Prints a publisher for a person: in groups, and without what is empty or a default. */
#include "http/json/request_body.h"
#include "publisher.h"
#include "src/cli/args/suggestion.h"
#include "src/cli/client/publisher_label.h"
#include "src/cli/term/grid.h"
#include "src/cli/term/terminal.h"
#include "storage/model/document.h"
#include "storage/model/options.h"

#include <stdio.h>
#include <stdlib.h>

static const struct option_info *option_named(const char *name)
{
    OPTIONS_FOREACH (option, publisher_option_table)
        if (option->name != NULL && strcmp(option->name, name) == 0)
            return option;
    return NULL;
}

static bool is_empty(const json_t *value)
{
    return json_is_null(value) || json_is_false(value) ||
           (json_is_number(value) && json_number_value(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

static bool is_default(const struct option_info *option, const json_t *value)
{
    if (option->type == OPTION_CHOICE && json_is_string(value))
        return strcmp(json_string_value(value), option->words[option->standard]) == 0;
    return is_empty(value) ||
           (json_is_integer(value) && json_integer_value(value) == option->standard);
}

bool publisher_has_default_in_flight(const json_t *publisher)
{
    struct arena arena = {0};
    struct backend_publisher_create create;
    char *text = json_tree_indented(publisher);
    request_body_publisher(slice_text(text), &arena, &(struct problem){0}, &create);
    uint32_t usual = publisher_options_in_flight(&create.options);
    bool is_same = usual == WIDE_IN_FLIGHT
                       ? json_is_true(json_object_get(publisher, "in_flight_is_default"))
                       : create.options.max_in_flight == usual;
    free(text);
    arena_close(&arena);
    return is_same;
}

bool publisher_lacks_url_order(const json_t *publisher)
{
    struct publisher_options options = {
        .method = strcmp(json_text_of(publisher, "method"), "POST") == 0 ? HTTP_POST : HTTP_PUT,
        .path_template = slice_text(json_text_of(publisher, "path_template"))};
    return document_default_ordering(&options) == ORDERING_URL &&
           strcmp(json_text_of(publisher, "ordering"), "none") == 0;
}

json_t *publisher_changed_options(const json_t *publisher)
{
    json_t *changed = json_object();
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)publisher, name, value)
    {
        const struct option_info *option = option_named(name);
        if (option != NULL && option->type != OPTION_TARGET && !is_default(option, value))
            json_object_set(changed, name, value);
    }
    if (publisher_has_default_in_flight(publisher))
        json_object_del(changed, "max_in_flight");
    else
        json_object_set(changed, "max_in_flight", json_object_get(publisher, "max_in_flight"));
    return changed;
}

/* Moves the named members to a new object, and leaves out empty ones but for the first. */
static json_t *take(json_t *from, const char *const *names)
{
    json_t *taken = json_object();
    for (const char *const *name = names; *name != NULL; name++) {
        json_t *value = json_object_get(from, *name);
        if (value != NULL && (name == names || !is_empty(value)))
            json_object_set(taken, *name, value);
        json_object_del(from, *name);
    }
    return taken;
}

/* Frees the members. */
static void print_group(const char *title, json_t *members)
{
    printf("\n%s%s%s\n", terminal_colour_on(COLOUR_HEAD), title, terminal_colour_off(COLOUR_HEAD));
    if (json_object_size(members) > 0)
        details_print(members, NULL);
    else
        puts("none");
    json_decref(members);
}

static void print_groups(const json_t *publisher)
{
    static const char *const identity[] = {"id",   "name",       "topic",      "target", "host",
                                           "type", "created_at", "updated_at", NULL};
    static const char *const counts[] = {"backlog",   "oldest_undelivered_at",
                                         "in_flight", "retrying",
                                         "parked",    "scheduled",
                                         "dead",      "ambiguous",
                                         "discarded", "filtered",
                                         "delivered", "last_delivered_at",
                                         NULL};
    json_t *rest = json_copy((json_t *)publisher);
    json_t *head = take(rest, identity);
    json_t *messages = take(rest, counts);
    const char *name;
    json_t *value;
    void *next;
    if (*json_backlog_prefix(publisher) != '\0')
        json_object_set_new(messages, "backlog",
                            json_sprintf("%s%lld", json_backlog_prefix(publisher),
                                         json_count_of(publisher, "backlog")));
    json_object_del(rest, "unexamined");
    json_object_del(rest, "in_flight_is_default");
    json_object_del(rest, "active"); /* `state` says it. */
    json_object_foreach_safe(rest, next, name, value)
    {
        if (option_named(name) != NULL || is_empty(value))
            json_object_del(rest, name);
    }
    details_print(head, NULL);
    json_decref(head);
    print_group("State", rest);
    print_group("Messages", messages);
    print_group("Options that differ from the defaults", publisher_changed_options(publisher));
}

void publisher_show(const struct invocation *invocation, const json_t *data)
{
    publisher_label_diagnosis(invocation, json_object_get(data, "diagnosis"));
    if (terminal_is_output() && json_is_object(data))
        print_groups(data);
    else
        details_print(data, NULL);
    if (terminal_is_output() && publisher_lacks_url_order(data))
        suggest(stderr,
                "\nA retry can overwrite a later message with the same URL. If each URL names one "
                "document, run `postoffice publisher change %lld --ordering url'\n",
                json_count_of(data, "id"));
}
