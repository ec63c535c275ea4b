/* `postoffice message request` shows the request that a target would get. */
#include "message_origin.h"
#include "publisher.h"
#include "src/cli/client/path.h"
#include "src/cli/term/terminal.h"

#include <stdio.h>

/* The body is usually JSON, so it gets JSON escapes, which keep its meaning. */
void message_show_request(const struct invocation *invocation, const json_t *data)
{
    struct encoder out = {0};
    const char *name;
    json_t *value;
    (void)invocation;
    encoder_print(&out, "%s ", json_text_of(data, "method"));
    terminal_escape(&out, slice_text(json_text_of(data, "url")));
    json_object_foreach(json_object_get(data, "headers"), name, value)
    {
        encoder_print(&out, "\n%s: ", name);
        terminal_escape(&out, slice_text(json_string_value(value)));
    }
    encoder_print(&out, "\n\n");
    if (json_is_string(json_object_get(data, "body_base64")))
        encoder_print(&out, "(in base64) ");
    terminal_escape(&out, slice_text(json_string_value(json_object_get(data, "body_base64"))));
    terminal_escape_json(&out, slice_text(json_string_value(json_object_get(data, "body"))));
    puts(encoder_text(&out));
    encoder_close(&out);
}

static int run(struct invocation *invocation)
{
    if (!message_resolve_argument(invocation, MESSAGE_READ))
        return STATUS_FAILED;
    struct encoder path = {0};
    path_add(&path, "/api/messages/", argument_at(invocation, 0), "/request");
    flag_query(invocation, &path);
    return client_ask(invocation, "GET", &path, NULL, message_show_request);
}

static const struct flag flags[] = {
    {.name = "publisher",
     .letter = 'p',
     .kind = FLAG_PUBLISHER,
     .value = "ID",
     .place = PLACE_QUERY,
     .required = true,
     .help = "the publisher whose target it is"},
    {.name = NULL},
};

const struct subcommand command_message_request = {
    .name = "request",
    .summary = "show the request that a target would get for a message now",
    .detail = "Nothing is sent. Credentials are left out.",
    .arguments = "ID",
    .flags = flags,
    .example = "postoffice message request 42 --publisher 3",
    .uses_api = true,
    .list_command = "postoffice search",
    .run = run,
};
