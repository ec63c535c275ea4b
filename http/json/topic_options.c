#include "http/json/topic_options.h"

#include "http/json/inbox_scheme.h"
#include "http/json/publisher_secrets.h"
#include "http/json/target.h"

const char *inbox_options_fault(const struct inbox_options *inbox, const char **ret_text)
{
    *ret_text = "needs an inbox";
    if (inbox->kind == INBOX_NONE && inbox->headers.length > 0)
        return "inbox_headers";
    *ret_text = "is only for the inbox \"token\"";
    if (inbox->kind != INBOX_TOKEN && inbox->id.length > 0)
        return "inbox_id";
    if (!inbox_is_signed(inbox->kind))
        *ret_text = inbox->secret.length > 0 ? "needs an inbox that checks signatures" : NULL;
    else if (slice_is(inbox->secret, SECRET_MASK))
        *ret_text = secret_only_mask;
    else
        *ret_text = inbox_secret_fault(inbox->kind, inbox->secret);
    return *ret_text != NULL ? "inbox_secret" : NULL;
}

static void change_kind(struct inbox_options *inbox, enum inbox_kind kind)
{
    const struct inbox_options old = *inbox;
    *inbox = (struct inbox_options){.kind = kind};
    if (inbox_is_signed(kind))
        inbox->secret = old.secret;
    if (kind != INBOX_NONE)
        inbox->headers = old.headers;
}

/* Returns the set of options that the request sends back masked, as they were shown. */
static uint64_t masked_options(const struct topic_options *stored,
                               const struct topic_options *request)
{
    struct arena arena = {0};
    uint64_t set = 0;
    if (slice_equal(request->origin_host, target_masked(stored->origin_host, &arena)))
        set |= option_bit(topic_option_find("origin_host"));
    if (slice_is(request->inbox.secret, SECRET_MASK) && stored->inbox.secret.length > 0)
        set |= option_bit(topic_option_find("inbox_secret"));
    arena_close(&arena);
    return set;
}

const char *topic_options_change(struct topic_options *options, const struct topic_options *request,
                                 uint64_t given, uint64_t now_ms, const char **ret_text)
{
    const struct inbox_options stored = options->inbox;
    struct inbox_options *inbox = &options->inbox;
    given &= ~masked_options(options, request);
    if (option_is_in(given, topic_option_find("inbox")) && request->inbox.kind != stored.kind)
        change_kind(inbox, request->inbox.kind);
    options_merge(&topic_option_table, options, request, given);
    if (inbox->kind == stored.kind && !slice_equal(inbox->secret, stored.secret)) {
        inbox->previous_secret = stored.secret;
        inbox->previous_secret_until_ms = now_ms + SECRET_OVERLAP_MS;
    }
    *ret_text = "has " SECRET_MASK " for its password, which must be given again with another URL";
    if (option_is_in(given, topic_option_find("origin_host")) &&
        target_password_is_masked(options->origin_host))
        return "origin_host";
    *ret_text = "can't be blank while recovery is enabled";
    if (options->recovery_enabled && options->origin_host.length == 0)
        return "origin_host";
    return inbox_options_fault(inbox, ret_text);
}

void topic_options_write(struct json_writer *json, const struct topic_options *options)
{
    struct topic_options shown = *options;
    if (shown.when_full == WHEN_FULL_DEFAULT)
        shown.when_full = WHEN_FULL_FORGET_SETTLED;
    OPTIONS_FOREACH (option, topic_option_table)
        option_write(json, option, &shown);
}
