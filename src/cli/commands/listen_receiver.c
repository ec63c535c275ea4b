#include "listen_receiver.h"

#include "base/json_scan.h"
#include "base/slice_parse.h"

#include "src/cli/args/invocation.h"
#include "src/cli/term/terminal.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <time.h>
#include <xxhash.h>

enum {
    ID_SIZE = 96,          /* signer_sign() has no room for much longer ids. */
    AGE_SECONDS_MAX = 300, /* Standard Webhooks recommends this tolerance. */
};

/* Returns the header's value, which is empty if the header is missing. */
static struct slice header(const struct head *head, const char *name)
{
    int index = head_find(head->fields, head->field_count, name);
    return index < 0 ? slice_text("") : head->fields[index].value;
}

/* ---- Checks ---- */

static bool copy_header(const struct head *head, const char *name, char text[ID_SIZE])
{
    struct slice value = header(head, name);
    if (value.length == 0 || value.length >= ID_SIZE)
        return false;
    memcpy(text, value.data, value.length);
    text[value.length] = '\0';
    return true;
}

/* Returns why the signature is refused, or NULL if it is valid. */
static const char *signature_error(struct listen_receiver *receiver, const struct head *head,
                                   struct slice body, uint64_t now_seconds)
{
    char id[ID_SIZE], timestamp[ID_SIZE], expected[SIGNATURE_SIZE];
    struct slice signatures = header(head, "webhook-signature");
    if (signatures.length == 0)
        return "signature is missing: give the publisher the same --secret";
    if (!copy_header(head, "webhook-id", id) ||
        !copy_header(head, "webhook-timestamp", timestamp) || !is_number(timestamp))
        return "signature is invalid: webhook-id or webhook-timestamp is missing or malformed";
    uint64_t sent = strtoull(timestamp, NULL, 10);
    size_t length = signer_sign(receiver->signer, receiver->keys, id, sent, body, expected);
    bool matches = false;
    while (length > 0 && signatures.length > 0 && !matches) {
        struct slice one = slice_take_until(&signatures, ' ');
        matches = one.length == length && CRYPTO_memcmp(one.data, expected, length) == 0;
    }
    if (!matches)
        return "signature is invalid: the publisher has another secret, or the request was altered";
    if (sent + AGE_SECONDS_MAX < now_seconds || now_seconds + AGE_SECONDS_MAX < sent)
        return "signature has expired: webhook-timestamp is more than 5 minutes from now";
    return NULL;
}

static uint64_t delivery_hash(const struct head *head)
{
    const struct slice parts[] = {header(head, "host"), head->target, header(head, "webhook-id"),
                                  header(head, "postoffice-replay")};
    uint64_t hash = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        hash = XXH3_64bits_withSeed(parts[i].data, parts[i].length, hash);
    return hash;
}

/* Returns whether this delivery was accepted before. Remembers it if it is accepted now. */
static bool is_duplicate(struct listen_receiver *receiver, const struct head *head, bool accepted)
{
    uint64_t hash = delivery_hash(head);
    if (header(head, "webhook-id").length == 0)
        return false;
    for (size_t i = 0; i < receiver->accepted_count && i < RECEIVER_REMEMBERED; i++)
        if (receiver->accepted[i] == hash)
            return true;
    if (accepted)
        receiver->accepted[receiver->accepted_count++ % RECEIVER_REMEMBERED] = hash;
    return false;
}

/* Spreads the chosen status evenly over the requests, so that a run can be repeated. */
static unsigned next_status(struct listen_receiver *receiver)
{
    receiver->percent_owed += receiver->status_percent;
    if (receiver->percent_owed < 100)
        return 200;
    receiver->percent_owed -= 100;
    return receiver->status;
}

/* ---- The description ---- */

static void add_header_value(struct encoder *out, const char *label, const struct head *head,
                             const char *name)
{
    struct slice value = header(head, name);
    if (value.length == 0)
        return;
    encoder_bytes(out, slice_text(label));
    terminal_escape(out, value);
}

void listen_summarize(struct encoder *out, const struct head *head, uint64_t now_seconds)
{
    time_t now = (time_t)now_seconds;
    struct tm parts;
    localtime_r(&now, &parts);
    encoder_print(out, "%02d:%02d:%02d ", parts.tm_hour, parts.tm_min, parts.tm_sec);
    terminal_escape(out, head->method);
    encoder_u8(out, ' ');
    terminal_escape(out, head->target);
    add_header_value(out, ", topic ", head, "postoffice-topic");
    if (header(head, "postoffice-test").length > 0)
        encoder_print(out, ", test message");
    else
        add_header_value(out, ", message ", head, "message-id");
    add_header_value(out, ", attempt ", head, "postoffice-attempt");
    add_header_value(out, ", replay ", head, "postoffice-replay");
}

static bool is_among(struct slice name, const char *const *names)
{
    while (*names != NULL && !slice_equal_ignoring_case(name, slice_text(*names)))
        names++;
    return *names != NULL;
}

/* Masks the publisher's own headers, because they may hold credentials. */
static void add_headers(struct encoder *out, const struct head *head, bool all)
{
    static const char *const omitted[] = {"accept",
                                          "accept-encoding",
                                          "connection",
                                          "content-length",
                                          "content-type",
                                          "expect",
                                          "host",
                                          "message-id",
                                          "postoffice-attempt",
                                          "postoffice-replay",
                                          "postoffice-test",
                                          "postoffice-topic",
                                          "transfer-encoding",
                                          "user-agent",
                                          "webhook-signature",
                                          "webhook-timestamp",
                                          NULL};
    static const char *const unmasked[] = {"traceparent", "webhook-id", NULL};
    for (uint32_t i = 0; i < head->field_count; i++) {
        const struct head_field *field = &head->fields[i];
        if (!all && is_among(field->name, omitted))
            continue;
        encoder_print(out, "  ");
        terminal_escape(out, field->name);
        encoder_print(out, ": ");
        struct slice name = field->name;
        bool is_ours = is_among(name, unmasked) || slice_take_prefix(&name, "postoffice-");
        terminal_escape(out, all || is_ours ? field->value : slice_text("***"));
        encoder_u8(out, '\n');
    }
}

static void add_verdict(struct encoder *out, enum terminal_colour colour, const char *text)
{
    encoder_print(out, "  %s%s%s\n", terminal_colour_on(colour), text, terminal_colour_off(colour));
}

/* Indents the body further than the verdicts, so that it cannot pass for one. */
static void add_body(struct encoder *out, struct slice body)
{
    while (body.length > 0) {
        encoder_print(out, "    ");
        terminal_escape(out, slice_take_until(&body, '\n'));
        encoder_u8(out, '\n');
    }
}

/* Splits the body of a request with the option `batch`, so that each item begins a line. Returns how
 * many it has; 0: the request is no such batch. */
static size_t split_batch(const struct head *head, struct slice body, struct encoder *items)
{
    struct slice id = header(head, "webhook-id");
    struct json_scan scan = json_scan_foreign(body);
    struct json_value item;
    size_t count = 0;
    if (!slice_take_prefix(&id, "batch_"))
        return 0;
    /* Only lines end with a line break. A line may hold an array too. */
    if (body.length > 0 && body.data[body.length - 1] == '\n') {
        encoder_bytes(items, body);
        for (; body.length > 0; count++)
            (void)slice_take_until(&body, '\n');
        return count;
    }
    if (!json_scan_enter(&scan, KIND_ARRAY))
        return 0;
    while (json_scan_item(&scan, &item)) {
        encoder_print(items, count++ == 0 ? "[\n  " : ",\n  ");
        encoder_bytes(items, item.span);
    }
    encoder_print(items, "\n]");
    return json_scan_end(&scan) ? count : 0;
}

unsigned listen_receiver_take(struct listen_receiver *receiver, const struct head *head,
                              struct slice body, uint64_t now_seconds, struct encoder *out)
{
    const char *error =
        receiver->signer != NULL ? signature_error(receiver, head, body, now_seconds) : NULL;
    unsigned status = error != NULL ? 401 : next_status(receiver);
    enum terminal_colour colour = status < 300 ? COLOUR_GOOD : COLOUR_BAD;
    struct encoder items = {0};
    size_t count = split_batch(head, body, &items);
    listen_summarize(out, head, now_seconds);
    if (count > 0)
        encoder_print(out, ", batch of %zu", count);
    encoder_print(out, " -> %s%u%s\n", terminal_colour_on(colour), status,
                  terminal_colour_off(colour));
    add_headers(out, head, receiver->shows_all_headers);
    if (error != NULL)
        add_verdict(out, COLOUR_BAD, error);
    else if (receiver->signer != NULL)
        add_verdict(out, COLOUR_GOOD, "signature is valid");
    else if (header(head, "webhook-signature").length > 0)
        add_verdict(out, COLOUR_NONE, "signature is not checked: give --secret");
    if (error == NULL && is_duplicate(receiver, head, status < 300))
        add_verdict(out, COLOUR_WARN, "duplicate: this delivery was accepted before");
    add_body(out, count > 0 ? encoder_slice(&items) : body);
    encoder_close(&items);
    return status;
}
