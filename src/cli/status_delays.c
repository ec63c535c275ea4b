#include "status_delays.h"

#include "terminal.h"

#include <stdio.h>

enum { SHOWN_MAX = 3 }; /* Further cases of the same reason are only counted. */

enum reason {
    REASON_PAUSED,
    REASON_CIRCUIT_OPEN,
    REASON_RETRY_AFTER,
    REASON_PACED,
    REASON_RATE_LIMIT,
    REASON_MINUTE_LIMIT,
    REASON_ORDER,
    REASON_SLOW,
    REASON_RETRYING,
    REASON_NO_PUBLISHER,
    REASON_RECOVERY,
    REASON_SCHEDULED,
    REASON_NONE,
};

static const struct {
    const char *text;
    const char *detail;      /* The member of the API's row that says more. */
    const char *before_name; /* The next command, around the id or name. */
    const char *after_name;
    const char *list; /* The command that lists the cases that are left out. */
} reasons[REASON_NONE] = {
    [REASON_PAUSED] = {"it is paused", "state_reason", "publisher resume", "",
                       "publisher list --state paused"},
    [REASON_CIRCUIT_OPEN] = {"its circuit is open because the target keeps failing", "state_reason",
                             "publisher errors", "", "publisher list --state circuit_open"},
    [REASON_RETRY_AFTER] = {"the target has answered with Retry-After", "last_error.text",
                            "publisher errors", "", "publisher list --state throttled"},
    [REASON_PACED] = {"the target takes no more", "state_reason", "publisher errors", "",
                      "publisher list --state throttled"},
    [REASON_RATE_LIMIT] = {"it has reached its rate limit", NULL, "publisher change",
                           " --rate-limit-per-second N", "publisher list --state throttled"},
    [REASON_MINUTE_LIMIT] = {"it has reached its rate limit", NULL, "publisher change",
                             " --rate-limit-per-minute N", "publisher list --state throttled"},
    [REASON_ORDER] = {"it keeps the order, and an earlier message has failed", "last_error.text",
                      "search --state retrying --publisher", "",
                      "publisher list --sort oldest_undelivered_at"},
    [REASON_SLOW] = {"the target answers slowly, and all allowed requests are in flight", NULL,
                     "publisher change", " --max-in-flight N", "publisher list --sort backlog"},
    [REASON_RETRYING] = {"failed attempts will be retried", "last_error.text", "publisher errors",
                         "", "publisher list --sort oldest_undelivered_at"},
    [REASON_NO_PUBLISHER] = {"it has no publisher", NULL, "publisher create --topic",
                             " --target URL", "topic list"},
    [REASON_RECOVERY] = {"recovery cannot fetch messages from its origin host",
                         "recovery.last_error", "topic show", "", "topic list"},
    [REASON_SCHEDULED] = {"the scheduled time has not come yet", NULL, "search --topic",
                          " --state scheduled", "search --state scheduled"},
};

struct delays {
    unsigned counts[REASON_NONE];
    struct encoder lines[REASON_NONE];
};

/* Adds "publisher 3 of orders: 5 messages wait; REASON (DETAIL)". */
static void describe(struct encoder *out, enum reason reason, const json_t *row, long long waiting)
{
    const json_t *topic = json_object_get(row, "topic");
    const json_t *detail =
        reasons[reason].detail != NULL ? json_below(row, reasons[reason].detail) : NULL;
    if (topic != NULL)
        encoder_print(out, "publisher %lld of ", json_count_of(row, "id"));
    else
        encoder_print(out, "topic ");
    value_format(out, VALUE_WORD, topic != NULL ? topic : json_object_get(row, "name"));
    encoder_print(out, ": ");
    if (waiting > 0)
        encoder_print(out, "%lld %s; ", waiting, waiting == 1 ? "message waits" : "messages wait");
    encoder_print(out, "%s", reasons[reason].text);
    if (json_string_length(detail) > 0) {
        encoder_print(out, " (");
        value_format(out, VALUE_TEXT, detail);
        encoder_u8(out, ')');
    }
}

/* Adds a publisher or topic with the command to run next. */
static void add(struct delays *delays, enum reason reason, const json_t *row, long long waiting)
{
    struct encoder *out = &delays->lines[reason];
    struct encoder text = {0};
    const json_t *name = json_object_get(row, "name");
    if (++delays->counts[reason] > SHOWN_MAX)
        return;
    describe(&text, reason, row, waiting);
    terminal_wrap(out, encoder_slice(&text), 2, 4);
    encoder_close(&text);
    encoder_print(out, "    (`postoffice %s ", reasons[reason].before_name);
    value_format(out, VALUE_WORD, name != NULL ? name : json_object_get(row, "id"));
    encoder_print(out, "%s')\n", reasons[reason].after_name);
}

static bool has(const json_t *row, const char *member, const char *text)
{
    return strcmp(json_text_of(row, member), text) == 0;
}

static enum reason throttled_reason(const char *text)
{
    static const char paced[] = "throttled to ";
    if (strncmp(text, paced, sizeof paced - 1) == 0)
        return REASON_PACED;
    if (strcmp(text, "rate_limit_per_minute") == 0)
        return REASON_MINUTE_LIMIT;
    return strcmp(text, "rate_limit_per_second") == 0 ? REASON_RATE_LIMIT : REASON_RETRY_AFTER;
}

/* Returns the reason that must be removed first. */
static enum reason publisher_reason(const json_t *publisher)
{
    long long backlog = json_count_of(publisher, "backlog");
    long long retrying = json_count_of(publisher, "retrying");
    long long in_flight = json_count_of(publisher, "in_flight");
    if (has(publisher, "state", "paused"))
        return REASON_PAUSED;
    if (has(publisher, "state", "circuit_open"))
        return REASON_CIRCUIT_OPEN;
    if (has(publisher, "state", "throttled"))
        return throttled_reason(json_text_of(publisher, "state_reason"));
    if (retrying > 0 && (json_count_of(publisher, "parked") > 0 ||
                         (has(publisher, "ordering", "strict") && backlog > retrying)))
        return REASON_ORDER;
    if (backlog > in_flight && in_flight >= json_count_of(publisher, "max_in_flight"))
        return REASON_SLOW;
    return retrying > 0 ? REASON_RETRYING : REASON_NONE;
}

/* Publishers with a backlog come first, so the first one without ends the walk. */
static bool check_publisher(void *delays, const json_t *publisher)
{
    long long backlog = json_count_of(publisher, "backlog");
    enum reason reason = publisher_reason(publisher);
    if (backlog > 0 && reason != REASON_NONE)
        add(delays, reason, publisher,
            reason == REASON_RETRYING ? json_count_of(publisher, "retrying") : backlog);
    return backlog > 0;
}

static bool check_topic(void *delays, const json_t *topic)
{
    long long messages = json_count_of(topic, "messages");
    long long scheduled = json_count_of(topic, "scheduled");
    if (messages > 0 && json_count_of(topic, "publishers") == 0)
        add(delays, REASON_NO_PUBLISHER, topic, messages);
    if (json_is_string(json_below(topic, "recovery.last_error")))
        add(delays, REASON_RECOVERY, topic,
            json_integer_value(json_below(topic, "recovery.waiting")));
    if (scheduled > 0)
        add(delays, REASON_SCHEDULED, topic, scheduled);
    return true;
}

void status_print_delays(struct client *client)
{
    struct delays delays = {0};
    const char *title = "\nWhy messages wait:\n";
    if (client_each_row(client, NULL, "/api/publishers?sort=oldest_undelivered_at", check_publisher,
                        &delays))
        client_each_row(client, NULL, "/api/topics", check_topic, &delays);
    for (unsigned i = 0; i < REASON_NONE; i++) {
        if (delays.counts[i] == 0)
            continue;
        printf("%s%s", title, encoder_text(&delays.lines[i]));
        if (delays.counts[i] > SHOWN_MAX)
            printf("  and %u more like this  (`postoffice %s')\n", delays.counts[i] - SHOWN_MAX,
                   reasons[i].list);
        encoder_close(&delays.lines[i]);
        title = "";
    }
}
