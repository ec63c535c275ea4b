/* `postoffice status` shows the state of the cluster and its deliveries. */
#include "src/cli/client/client.h"

#include "base/slice_parse.h"
#include "member_notes.h"
#include "src/cli/args/suggestion.h"
#include "src/cli/client/publisher_label.h"
#include "src/cli/term/terminal.h"
#include "status_troubles.h"

#include <stdio.h>
#include <string.h>

static const struct grid_column columns[] = {
    {"NODE", "id", VALUE_WORD, 0},      {"ROLE", "role", VALUE_WORD, 2},
    {"STATE", "state", VALUE_STATE, 0}, {"APPLIED", "applied_index", VALUE_NUMBER, 3},
    {"LAG", "lag", VALUE_NUMBER, 1},    {"VERSION", "version", VALUE_WORD, 5},
    {"URL", "url", VALUE_NAME, 4},      {NULL, NULL, VALUE_TEXT, 0},
};

static const struct grid_column machine_columns[] = {
    {"NODE", "id", VALUE_WORD, 0},
    {"UP FOR", "started_at", VALUE_AGE, 0},
    {"MISSING FOR", "unreachable_since", VALUE_AGE, 1},
    {"DISK FREE", "disk.free", VALUE_SIZE, 0},
    {"DISK", "disk.total", VALUE_SIZE, 3},
    {"STORE", "store_bytes", VALUE_SIZE, 2},
    {"SYNC MS", "sync_ms", VALUE_NUMBER, 1},
    {NULL, NULL, VALUE_TEXT, 0},
};

static void show_retention(const json_t *cluster)
{
    struct encoder text = {0};
    if (json_count_of(cluster, "retention_seconds") == 0)
        return;
    value_format_duration(&text, json_count_of(cluster, "retention_seconds"));
    if (json_count_of(cluster, "retention_min_seconds") != 0) {
        encoder_print(&text, " now, and at least ");
        value_format_duration(&text, json_count_of(cluster, "retention_min_seconds"));
    } else {
        encoder_print(&text, " now, for lack of space; replays reach that far back");
    }
    printf("%-14s  %.*s\n", "retention", (int)text.length, (const char *)text.data);
    encoder_close(&text);
}

static void show_compression(const json_t *cluster)
{
    const json_t *compression = json_object_get(cluster, "compression");
    struct encoder text = {0};
    if (compression == NULL)
        return;
    value_format(&text, VALUE_SIZE, json_object_get(compression, "saved_bytes"));
    encoder_print(&text, " saved, ");
    /* The column STORE has the size of the file, which does not shrink. */
    value_format(&text, VALUE_SIZE, json_object_get(cluster, "store_used_bytes"));
    if (json_is_true(json_object_get(compression, "enabled")))
        encoder_print(&text, " in use; messages still to compress: %lld",
                      (long long)json_count_of(compression, "waiting_messages"));
    else
        encoder_print(&text, " in use; off on this node");
    printf("%-14s  %s\n", "compression", encoder_text(&text));
    encoder_close(&text);
}

static void show_secrets(const json_t *cluster)
{
    const json_t *secrets = json_object_get(cluster, "secrets");
    const json_t *key = json_object_get(secrets, "key");
    struct encoder line = {0}, lines = {0};
    if (secrets == NULL)
        return;
    encoder_print(&line, "%-14s  %s", "secrets",
                  json_is_string(key) ? "encrypted with key " : "not encrypted");
    if (json_is_string(key))
        value_format(&line, VALUE_NAME, key);
    encoder_print(&line, "; records that wait: %lld", json_count_of(secrets, "waiting_records"));
    terminal_wrap(&lines, encoder_slice(&line), 0, 2);
    fputs(encoder_text(&lines), stdout);
    encoder_close(&line);
    encoder_close(&lines);
}

/* ---- Deliveries ---- */

/* Prints "NAME VALUE", and the command with details unless the value is 0 or empty. */
static void print_total(const char *name, const char *value, const char *command)
{
    bool has_details = strcmp(value, "0") != 0 && strcmp(value, "-") != 0;
    printf("%-14s  %s", name, value);
    if (has_details)
        suggest(stdout, "  (`%s')", command);
    putchar('\n');
}

static void print_count(const char *name, long long count, const char *command)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", count);
    print_total(name, text, command);
}

static void print_oldest(const json_t *publishers)
{
    struct encoder age = {0};
    value_format(&age, VALUE_AGE,
                 json_object_get(json_array_get(publishers, 0), "oldest_undelivered_at"));
    print_total("oldest waiting", encoder_text(&age),
                "postoffice publisher list --sort oldest_undelivered_at");
    encoder_close(&age);
}

static void show_definitions(const struct invocation *invocation, struct client *client)
{
    struct client_request request = {.method = "GET", .path = "/api/cluster/definitions"};
    json_t *data = json_object_get(client_call(client, &request).json, "data");
    publisher_label_text(invocation, data, "reason");
    const json_t *reason = json_object_get(data, "reason");
    const char *state = json_string_value(json_object_get(data, "state"));
    struct encoder line = {0};
    if (state == NULL || strcmp(state, "none") == 0)
        return;
    terminal_escape(&line, slice_text(state));
    if (json_is_string(reason)) {
        encoder_print(&line, ": ");
        value_format(&line, VALUE_TEXT, reason);
    }
    printf("%-14s  %s\n", "definitions", encoder_text(&line));
    encoder_close(&line);
}

static struct answer ask_first_publisher(struct client *client, const char *query, bool local)
{
    char path[128];
    snprintf(path, sizeof path, "/api/publishers?%s&limit=1%s", query,
             local ? "&consistency=local" : "");
    return client_call(client, &(struct client_request){.method = "GET", .path = path});
}

/* Prints the totals that need attention. Prints nothing if the node is too old, or if the token may
 * not read. */
static void show_deliveries(const struct invocation *invocation, struct client *client, bool local)
{
    struct answer answer = ask_first_publisher(client, "state=circuit_open", local);
    if (answer.status != 200 || json_object_get(answer.json, "totals") == NULL)
        return;
    if (local)
        puts("no node leads, so nothing is delivered; this node knows:");
    print_count("open circuits",
                json_count_of(json_object_get(answer.json, "totals"), "publishers"),
                "postoffice publisher list --state circuit_open");
    answer = ask_first_publisher(client, "state=paused", local);
    long long count = json_count_of(json_object_get(answer.json, "totals"), "publishers");
    if (count > 0)
        print_count("paused", count, "postoffice publisher list --state paused");
    answer = ask_first_publisher(client, "sort=oldest_undelivered_at", local);
    if (answer.status != 200)
        return;
    const json_t *totals = json_object_get(answer.json, "totals");
    print_count("dead letters", json_count_of(totals, "dead"), "postoffice search --state dead");
    if (json_count_of(totals, "ambiguous") > 0)
        print_count("ambiguous", json_count_of(totals, "ambiguous"),
                    "postoffice search --state ambiguous");
    print_oldest(json_object_get(answer.json, "data"));
    if (!local)
        show_definitions(invocation, client);
}

/* ---- The cluster ---- */

/* Whether the node would accept a message. */
struct writable {
    bool yes;
    struct encoder reason; /* ": " and the reason why not; empty if unknown. */
};

/* Asks the readiness probe, whose answer has the line "[-]write failed: REASON". */
static struct writable ask_writable(struct client *client)
{
    struct answer answer = client_call(
        client,
        &(struct client_request){.method = "GET", .path = "/readyz/write", .any_body = true});
    struct writable writable = {.yes = answer.status == 200};
    while (answer.status == 503 && answer.body.length > 0) {
        struct slice line = slice_take_until(&answer.body, '\n');
        if (slice_take_prefix(&line, "[-]write failed: ")) {
            encoder_print(&writable.reason, ": ");
            terminal_escape(&writable.reason, line);
        }
    }
    return writable;
}

/* Prints "Cluster production: 3 of 3 nodes are up and accept messages." */
static void print_headline(struct client *client, const json_t *members,
                           const struct writable *writable)
{
    struct answer session = client_call(
        client,
        &(struct client_request){.method = "GET", .path = "/api/session", .any_body = true});
    const json_t *name = json_object_get(session.json, "cluster_name");
    enum terminal_colour colour = writable->yes ? COLOUR_GOOD : COLOUR_BAD;
    struct encoder line = {0}, lines = {0};
    size_t up = 0, all = json_array_size(members);
    for (size_t i = 0; i < all; i++)
        up += strcmp(json_text_of(json_array_get(members, i), "state"), "unreachable") != 0;
    if (json_is_string(name)) {
        encoder_print(&line, "Cluster ");
        value_format(&line, VALUE_TEXT, name);
        encoder_print(&line, ": ");
    }
    encoder_print(&line, "%zu of %zu node%s %s up", up, all, all == 1 ? "" : "s",
                  up == 1 ? "is" : "are");
    if (writable->yes)
        encoder_print(&line, " and accept%s messages.", up == 1 ? "s" : "");
    else
        encoder_print(&line, ". This node accepts no messages now");
    encoder_bytes(&line, encoder_slice(&writable->reason));
    terminal_wrap(&lines, encoder_slice(&line), 0, 2);
    printf("%s%s%s", terminal_colour_on(colour), encoder_text(&lines), terminal_colour_off(colour));
    encoder_close(&line);
    encoder_close(&lines);
}

/* A person gets the troubles first, and scripts the fields. */
static void show_cluster(const struct invocation *invocation, struct client *client,
                         const json_t *data, const struct writable *writable)
{
    static const char *const skipped[] = {"members", NULL};
    struct slice reason = encoder_slice(&writable->reason);
    bool local = json_is_null(json_object_get(data, "leader"));
    bool has_troubles;
    if (terminal_is_output()) {
        print_headline(client, json_object_get(data, "members"), writable);
        has_troubles = status_print_troubles(invocation, client, local);
        putchar('\n');
        show_deliveries(invocation, client, local);
        show_retention(data);
        show_compression(data);
        show_secrets(data);
        printf("%-14s  %lld%s\n", "feature level", json_count_of(data, "level"),
               json_is_true(json_object_get(data, "level_held")) ? ", held" : "");
    } else {
        details_print(data, skipped);
        printf("%s%.*s\n", writable->yes ? "takes messages" : "takes no messages now",
               (int)reason.length, reason.length == 0 ? "" : (const char *)reason.data);
        show_deliveries(invocation, client, local);
        has_troubles = status_print_troubles(invocation, client, local);
    }
    putchar('\n');
    grid_print(columns, json_object_get(data, "members"));
    member_notes_print(data, has_troubles);
    putchar('\n');
    grid_print(machine_columns, json_object_get(data, "members"));
}

/* Holds a reference to the answer, because the next request would free it. */
static void show_answer(const struct invocation *invocation, struct client *client,
                        const json_t *answer, const struct writable *writable)
{
    json_t *kept = json_incref((json_t *)answer);
    show_cluster(invocation, client, json_object_get(kept, "data"), writable);
    json_decref(kept);
}

static int run(struct invocation *invocation)
{
    struct client *client = client_new(invocation);
    struct client_request cluster = {.method = "GET", .path = "/api/cluster"};
    struct writable writable = ask_writable(client);
    struct answer answer = client_call(client, &cluster);
    bool good = answer.status == 200;
    if (!good)
        client_report(client, invocation, &answer);
    else if (flag_given(invocation, "json"))
        answer_print(&answer);
    else
        show_answer(invocation, client, answer.json, &writable);
    encoder_close(&writable.reason);
    client_free(client);
    return good ? STATUS_DONE : STATUS_FAILED;
}

const struct subcommand command_status = {
    .name = "status",
    .summary = "show the cluster as a running node sees it",
    .example = "postoffice status --url http://node2.example.com:4000",
    .uses_api = true,
    .run = run,
};
