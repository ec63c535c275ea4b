/* `postoffice link` shows the sites that send to this cluster, and forgets them. */
#include "src/cli/client/client.h"
#include "src/cli/client/path.h"

#include <stdio.h>

static const struct grid_column columns[] = {
    {"TOPIC", "topic", VALUE_NAME, 0},     {"SITE", "site", VALUE_NAME, 0},
    {"STATE", "state", VALUE_STATE, 0},    {"CONTACT", "last_contact_at", VALUE_AGE, 0},
    {"STORED", "stored", VALUE_NUMBER, 0}, {"MARKED", "maybe_duplicates", VALUE_NUMBER, 1},
    {"LOSS", "loss_at", VALUE_AGE, 2},     {NULL, NULL, VALUE_TEXT, 0},
};

static int list(struct invocation *invocation)
{
    struct encoder path = {0};
    path_add(&path, "/api/links", NULL, NULL);
    return client_list(invocation, &path, columns,
                       flag_given(invocation, "troubled")
                           ? "no link is silent, or has told of a loss"
                           : "no other Postoffice has a link to here");
}

static const struct flag list_link_flags[] = {
    {.name = "topic",
     .letter = 't',
     .kind = FLAG_TEXT,
     .value = "NAME",
     .place = PLACE_QUERY,
     .help = "only the links to this topic"},
    {.name = "troubled",
     .kind = FLAG_SWITCH,
     .place = PLACE_QUERY,
     .help =
         "only links that have missed their heartbeats, or reported lost messages within a week"},
    {.include = list_flags},
    {.name = NULL},
};

static const struct subcommand command_list = {
    .name = "list",
    .summary = "list the incoming links, with their last contact",
    .detail = "A site has the name of its token. MARKED counts possible duplicates. LOSS is when "
              "it could not replay all that this centre had lost.",
    .flags = list_link_flags,
    .example = "postoffice link list --topic sales",
    .uses_api = true,
    .run = list,
};

static void show_forgotten(const struct invocation *invocation, const json_t *data)
{
    (void)data;
    printf("site %s is forgotten\n", argument_at(invocation, 0));
}

static int forget(struct invocation *invocation)
{
    struct encoder path = {0};
    path_add(&path, "/api/topics/", flag_text(invocation, "topic"), "/link");
    path_query(&path, "site", argument_at(invocation, 0));
    return client_ask(invocation, "DELETE", &path, NULL, show_forgotten);
}

static const struct flag forget_flags[] = {
    {.name = "topic",
     .letter = 't',
     .kind = FLAG_TEXT,
     .value = "NAME",
     .required = true,
     .help = "the topic that it has sent to"},
    {.name = NULL},
};

static const struct subcommand command_forget = {
    .name = "forget",
    .summary = "remove a closed site, so that its missing heartbeats raise no alert",
    .detail = "Its messages stay. To keep it from sending, revoke its token.",
    .arguments = "SITE",
    .argument_member = "site",
    .flags = forget_flags,
    .example = "postoffice link forget store-412 --topic sales",
    .uses_api = true,
    .list_command = "postoffice link list",
    .run = forget,
};

static const struct subcommand *const children[] = {&command_list, &command_forget, NULL};

const struct subcommand command_link = {
    .name = "link",
    .summary = "list and remove the sites that send to this cluster",
    .detail = "A site makes its link with `postoffice publisher create --type postoffice'.",
    .children = children,
};
