#include "status_limits.h"

#include "src/cli/term/terminal.h"
#include "storage/model/model.h"

#include <stdio.h>

enum { SHOWN_MAX = 5 }; /* Further topics are only counted. */

struct limits {
    struct client *client;
    unsigned count;
    unsigned inbox_count;
    struct encoder inboxes; /* Lines about those that refuse. */
};

/* Returns the topic's first publisher in this order, until the next request; NULL: it has none. */
static const json_t *first_publisher(struct client *client, const char *topic, const char *sort)
{
    struct encoder path = {0};
    encoder_print(&path, "/api/publishers?limit=1&sort=%s&topic=%s", sort, topic);
    const struct client_request request = {.method = "GET", .path = encoder_text(&path)};
    const json_t *rows = json_object_get(client_call(client, &request).json, "data");
    encoder_close(&path);
    return json_array_get(rows, 0);
}

/* Adds what keeps the topic's messages, and the command that changes it. */
static void explain(struct client *client, const json_t *topic, struct encoder *text,
                    struct encoder *command)
{
    const char *name = json_text_of(topic, "name");
    const json_t *publisher = first_publisher(client, name, "oldest_undelivered_at");
    long long id = json_count_of(publisher, "id");
    if (publisher == NULL) {
        encoder_print(text, "it has no publisher");
        encoder_print(command, "publisher create --topic %s --target URL%s", name,
                      json_is_string(json_object_get(topic, "inbox")) ? " --body-format original"
                                                                      : "");
        return;
    }
    if (json_count_of(publisher, "backlog") > 0) {
        encoder_print(text,
                      "publisher %lld holds its oldest waiting message, with a backlog of %lld", id,
                      json_count_of(publisher, "backlog"));
        encoder_print(command, "publisher show %lld", id);
        return;
    }
    publisher = first_publisher(client, name, "dead");
    id = json_count_of(publisher, "id");
    if (json_count_of(publisher, "dead") > 0) {
        encoder_print(text, "publisher %lld holds dead letters: %lld", id,
                      json_count_of(publisher, "dead"));
        encoder_print(command, "publisher change %lld --dead-letter-seconds N", id);
    } else if (strcmp(json_text_of(topic, "when_full"), "refuse") == 0) {
        encoder_print(text, "settled messages stay until their retention is over");
        encoder_print(command, "topic change %s --when-full forget_settled", name);
    } else {
        encoder_print(text, "its messages are scheduled or ambiguous, or are being removed");
        encoder_print(command, "search --topic %s", name);
    }
}

static void check_inbox(struct limits *limits, const json_t *topic)
{
    const char *name = json_text_of(topic, "name");
    const char *trouble = json_string_value(json_below(topic, "inbox_requests.trouble"));
    if (trouble != NULL && topic_name_is_valid(slice_text(name)) &&
        ++limits->inbox_count <= SHOWN_MAX)
        encoder_print(&limits->inboxes,
                      "  topic %s: its inbox %s\n    (`postoffice topic refusals %s')\n", name,
                      strcmp(trouble, "too_large") == 0 ? "has refused a webhook for its size"
                                                        : "refuses every webhook",
                      name);
}

static bool check_topic(void *context, const json_t *topic)
{
    struct limits *limits = context;
    struct encoder text = {0};
    struct encoder command = {0};
    struct encoder lines = {0};
    check_inbox(limits, topic);
    if (!topic_is_nearly_full((uint64_t)json_count_of(topic, "bytes"),
                              (uint64_t)json_count_of(topic, "max_backlog_bytes")) ||
        !topic_name_is_valid(slice_text(json_text_of(topic, "name"))) ||
        ++limits->count > SHOWN_MAX)
        return true;
    encoder_print(&text, "topic %s: ", json_text_of(topic, "name"));
    value_format(&text, VALUE_SIZE, json_object_get(topic, "bytes"));
    encoder_print(&text, " of ");
    value_format(&text, VALUE_SIZE, json_object_get(topic, "max_backlog_bytes"));
    encoder_print(&text, "; ");
    explain(limits->client, topic, &text, &command);
    terminal_wrap(&lines, encoder_slice(&text), 2, 4);
    printf("%s%s    (`postoffice %s')\n", limits->count == 1 ? "\nFull or nearly full:\n" : "",
           encoder_text(&lines), encoder_text(&command));
    encoder_close(&text);
    encoder_close(&command);
    encoder_close(&lines);
    return true;
}

void status_print_limits(struct client *client)
{
    struct limits limits = {.client = client};
    client_each_row(client, NULL, "/api/topics", check_topic, &limits);
    if (limits.count > SHOWN_MAX)
        printf("  and %u more  (`postoffice topic list --json')\n", limits.count - SHOWN_MAX);
    if (limits.inbox_count > 0)
        printf("\nWebhooks do not get in:\n%s", encoder_text(&limits.inboxes));
    if (limits.inbox_count > SHOWN_MAX)
        printf("  and %u more  (`postoffice topic list --json')\n", limits.inbox_count - SHOWN_MAX);
    encoder_close(&limits.inboxes);
}
