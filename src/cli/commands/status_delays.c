#include "status_delays.h"

#include "src/cli/term/terminal.h"

#include <stdio.h>

enum {
    SHOWN_MAX = 3,        /* Further cases of the same cause are only counted. */
    DETAIL_COLUMNS = 160, /* A target may answer with a whole page. */
};

/* One publisher or topic whose messages wait. */
struct delay {
    const char *cause;
    long long waiting;
    const char *text; /* A sentence. */
    const json_t *detail;
    const char *advice;
    struct encoder command;
    struct encoder list; /* The command that lists the cases that are left out. */
};

/* Writes "publisher 3 of orders: 5 messages wait. TEXT (DETAIL). ADVICE", and the command. */
static void describe(struct encoder *out, const json_t *row, const struct delay *delay)
{
    const json_t *topic = json_object_get(row, "topic");
    struct slice sentence = slice_text(delay->text);
    struct encoder text = {0};
    if (topic != NULL)
        encoder_print(&text, "publisher %lld of ", json_count_of(row, "id"));
    else
        encoder_print(&text, "topic ");
    value_format(&text, VALUE_WORD, topic != NULL ? topic : json_object_get(row, "name"));
    encoder_print(&text, ": ");
    if (delay->waiting > 0)
        encoder_print(&text, "%lld %s. ", delay->waiting,
                      delay->waiting == 1 ? "message waits" : "messages wait");
    sentence.length -= sentence.length > 0; /* The detail goes before the full stop. */
    terminal_escape(&text, sentence);
    if (json_string_length(delay->detail) > 0) {
        struct encoder detail = {0};
        value_format(&detail, VALUE_TEXT, delay->detail);
        struct slice shown = terminal_truncate(encoder_slice(&detail), DETAIL_COLUMNS);
        encoder_print(&text, " (%.*s%s)", (int)shown.length, (const char *)shown.data,
                      shown.length < detail.length ? "..." : "");
        encoder_close(&detail);
    }
    encoder_print(&text, delay->advice != NULL ? ". " : ".");
    if (delay->advice != NULL)
        terminal_escape(&text, slice_text(delay->advice));
    terminal_wrap(out, encoder_slice(&text), 2, 4);
    encoder_print(out, "    (`");
    terminal_escape(out, encoder_slice(&delay->command));
    encoder_print(out, "')\n");
    encoder_close(&text);
}

/* `groups` has an object for each cause: the count, the command for the rest, and the lines. */
static void add(json_t *groups, const json_t *row, struct delay *delay)
{
    json_t *group = json_object_get(groups, delay->cause);
    if (group == NULL) {
        group =
            json_pack("{s:i, s:s, s:[]}", "count", 0, "list", encoder_text(&delay->list), "lines");
        json_object_set_new(groups, delay->cause, group);
    }
    long long count = json_count_of(group, "count") + 1;
    json_integer_set(json_object_get(group, "count"), count);
    if (count <= SHOWN_MAX) {
        struct encoder lines = {0};
        describe(&lines, row, delay);
        json_array_append_new(json_object_get(group, "lines"),
                              json_string_nocheck(encoder_text(&lines)));
        encoder_close(&lines);
    }
    encoder_close(&delay->command);
    encoder_close(&delay->list);
}

static bool take_diagnosis(const json_t *diagnosis, struct delay *delay)
{
    delay->cause = json_text_of(diagnosis, "cause");
    if (json_is_null(diagnosis) || strcmp(delay->cause, "dead") == 0 ||
        strcmp(delay->cause, "ambiguous") == 0)
        return false; /* The totals have those. */
    delay->text = json_text_of(diagnosis, "text");
    delay->detail = json_object_get(diagnosis, "detail");
    delay->advice = json_text_of(diagnosis, "advice");
    encoder_print(&delay->command, "%s", json_text_of(diagnosis, "command"));
    return true;
}

/* A node before 0.4.0 gives no diagnosis, so this repeats what it does say. */
static bool take_state(const json_t *publisher, struct delay *delay)
{
    const char *state = json_text_of(publisher, "state");
    bool is_active = strcmp(state, "active") == 0;
    if (is_active && json_count_of(publisher, "retrying") == 0)
        return false;
    delay->cause = state;
    delay->text = is_active                            ? "Failed attempts will be retried."
                  : strcmp(state, "paused") == 0       ? "The publisher is paused."
                  : strcmp(state, "circuit_open") == 0 ? "Its circuit is open."
                                                       : "The publisher is throttled.";
    delay->detail = json_below(publisher, is_active ? "last_error.text" : "state_reason");
    encoder_print(&delay->command, "postoffice publisher show %lld",
                  json_count_of(publisher, "id"));
    return true;
}

/* Publishers with a backlog come first, so the first one without ends the walk. */
static bool check_publisher(void *groups, const json_t *publisher)
{
    const json_t *diagnosis = json_object_get(publisher, "diagnosis");
    const char *state = json_text_of(publisher, "state");
    struct delay delay = {.waiting = json_count_of(publisher, "backlog")};
    if (delay.waiting == 0)
        return false;
    if (!(diagnosis != NULL ? take_diagnosis(diagnosis, &delay) : take_state(publisher, &delay)))
        return true;
    if (strcmp(state, "active") == 0) {
        encoder_print(&delay.list, "publisher list --sort oldest_undelivered_at");
    } else {
        encoder_print(&delay.list, "publisher list --state ");
        terminal_escape(&delay.list, slice_text(state));
    }
    add(groups, publisher, &delay);
    return true;
}

/* The next message of a link would wait, and its centre takes it for silent. */
static bool check_idle_link(void *groups, const json_t *publisher)
{
    const json_t *diagnosis = json_object_get(publisher, "diagnosis");
    struct delay delay = {0};
    if (json_count_of(publisher, "backlog") == 0 && diagnosis != NULL &&
        strcmp(json_text_of(publisher, "type"), "postoffice") == 0 &&
        take_diagnosis(diagnosis, &delay)) {
        encoder_print(&delay.list, "publisher list --state circuit_open");
        add(groups, publisher, &delay);
    }
    return true;
}

/* Without a leader, messages that have no other cause wait for one, and status has said so. */
static bool check_leaderless(void *groups, const json_t *publisher)
{
    const char *cause = json_text_of(json_object_get(publisher, "diagnosis"), "cause");
    return strcmp(cause, "queued") == 0 || check_publisher(groups, publisher);
}

/* The command is "postoffice BEFORE TOPIC AFTER". */
static void add_topic(json_t *groups, const json_t *topic, struct delay delay, const char *before,
                      const char *after)
{
    delay.cause = delay.text;
    encoder_print(&delay.command, "postoffice %s %s%s", before, json_text_of(topic, "name"), after);
    encoder_print(&delay.list, "topic list");
    add(groups, topic, &delay);
}

static bool check_topic(void *groups, const json_t *topic)
{
    long long messages = json_count_of(topic, "messages");
    long long scheduled = json_count_of(topic, "scheduled");
    const json_t *recovery = json_object_get(topic, "recovery");
    const json_t *error = json_object_get(recovery, "last_error");
    if (messages > 0 && json_count_of(topic, "publishers") == 0)
        add_topic(
            groups, topic, (struct delay){.waiting = messages, .text = "It has no publisher."},
            "publisher create --topic",
            json_is_string(json_object_get(topic, "inbox")) ? " --target URL --body-format original"
                                                            : " --target URL");
    if (json_is_string(error))
        add_topic(groups, topic,
                  (struct delay){.text = strcmp(json_text_of(recovery, "state"), "ok") == 0
                                             ? "In recovery, entries stay at its origin host."
                                             : "In recovery, its origin host fails.",
                                 .detail = error},
                  "topic show", "");
    if (scheduled > 0)
        add_topic(
            groups, topic,
            (struct delay){.waiting = scheduled, .text = "Their scheduled time has not come."},
            "search --topic", " --state scheduled");
    return true;
}

static void print_group(const json_t *group)
{
    size_t i;
    json_t *lines;
    long long more = json_count_of(group, "count") - SHOWN_MAX;
    json_array_foreach(json_object_get(group, "lines"), i, lines)
        fputs(json_string_value(lines), stdout);
    if (more > 0)
        printf("  and %lld more like this  (`postoffice %s')\n", more, json_text_of(group, "list"));
}

void status_print_delays(struct client *client, bool local)
{
    json_t *groups = json_object();
    const char *cause;
    json_t *group;
    if (client_each_row(client, NULL,
                        local ? "/api/publishers?sort=oldest_undelivered_at&consistency=local"
                              : "/api/publishers?sort=oldest_undelivered_at",
                        local ? check_leaderless : check_publisher, groups))
        client_each_row(client, NULL, local ? "/api/topics?consistency=local" : "/api/topics",
                        check_topic, groups);
    if (!local)
        client_each_row(client, NULL, "/api/publishers?state=circuit_open", check_idle_link,
                        groups);
    if (json_object_size(groups) > 0)
        printf("\nWhy messages wait:\n");
    json_object_foreach(groups, cause, group) print_group(group);
    json_decref(groups);
}
