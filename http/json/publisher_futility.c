/* Refuses new values that are valid, but can never work. */
#include "http/json/publisher_judge.h"

#include "base/authorities.h"
#include "base/json_template.h"
#include "http/json/body_fields.h"
#include "storage/model/filter.h"
#include "storage/model/request_template.h"

/* ---- Any topic ---- */

static bool contains(struct slice text, const char *part)
{
    return text.length > 0 && memmem(text.data, text.length, part, strlen(part)) != NULL;
}

static void refuse_for_any(const struct publisher_options *options, uint64_t now_ms,
                           struct problem *problem)
{
    static const char unfilled[] =
        "has a placeholder, which would be sent as it is: use path_template or header_templates";
    uint64_t trusted_until_ms = authorities_expire_ms(options->ca_certificate);
    body_fields_refuse_star(problem, "filter", options->filter);
    body_fields_refuse_star(problem, "delete_when", options->delete_when);
    if (json_template_has(options->body_template, envelope_lacks))
        problem_field(problem, "body_template",
                      "has a placeholder that is always empty, because the envelope has no such "
                      "field: a field of the payload is written {{/payload/NAME}}");
    if (contains(options->target, "%7B%7B/")) /* It is percent-encoded by now. */
        problem_field(problem, "target", unfilled);
    if (contains(options->headers, "{{/"))
        problem_field(problem, "headers", unfilled);
    struct slice secret = options->secret;
    if (secret.length > 0 &&
        (secret.data[secret.length - 1] == '\n' || secret.data[secret.length - 1] == '\r'))
        problem_field(problem, "secret",
                      "ends with a line break, which the receiver's secret lacks");
    if (trusted_until_ms != 0 && trusted_until_ms <= now_ms)
        problem_field(problem, "ca_certificate", "has expired, so every request would fail");
}

/* ---- A topic with an inbox ---- */

static bool has_upper_case(struct slice name)
{
    for (size_t i = 0; i < name.length; i++)
        if (name.data[i] >= 'A' && name.data[i] <= 'Z')
            return true;
    return false;
}

static bool is_upper_case_attribute(const struct json_token *tokens, uint32_t depth)
{
    return depth == 2 && slice_is(tokens[0].name, "attributes") && has_upper_case(tokens[1].name);
}

static bool filter_has_upper_case(struct slice text)
{
    struct filter *filter = filter_of_stored(text);
    bool found = filter_has_attribute(filter, has_upper_case);
    filter_unref(filter);
    return found;
}

static bool path_has_upper_case(struct slice path)
{
    return request_template_has(&(struct publisher_options){.path_template = path},
                                is_upper_case_attribute);
}

static void refuse_for_inbox(const struct publisher_options *options,
                             const struct topic_options *topic, struct problem *problem)
{
    static const char upper_case[] = "names an attribute with upper-case letters, which no webhook "
                                     "has: the topic's inbox keeps header names in lower case";
    if (filter_has_upper_case(options->filter))
        problem_field(problem, "filter", upper_case);
    if (filter_has_upper_case(options->delete_when))
        problem_field(problem, "delete_when", upper_case);
    if (path_has_upper_case(options->delete_path))
        problem_field(problem, "delete_path", upper_case);
    if (json_template_has(options->body_template, is_upper_case_attribute))
        problem_field(problem, "body_template", upper_case);
    if (path_has_upper_case(options->path_template))
        problem_field(problem, "path_template", upper_case);
    else if (request_template_has(options, is_upper_case_attribute))
        problem_field(problem, "header_templates", upper_case);
    if (options->ordering == ORDERING_KEY && topic->inbox.key.length == 0)
        problem_field(problem, "ordering",
                      "does not order webhooks from the topic's inbox, which have no key: give the "
                      "topic an inbox_key, or use \"strict\"");
}

/* ---- New values ---- */

static struct slice if_new(struct slice given, struct slice stored)
{
    return slice_equal(given, stored) ? slice_of(NULL, 0) : given;
}

/* A retried update would bring the deleted document back. */
static void refuse_unordered_deletions(const struct publisher_options *options,
                                       const struct publisher_options *stored,
                                       struct problem *problem)
{
    if (options->delete_when.length == 0 || ordering_in_store(options->ordering) != ORDERING_NONE)
        return;
    if (!slice_equal(options->delete_when, stored->delete_when))
        problem_field(problem, "delete_when",
                      "needs the ordering key or strict, or an update could arrive after its "
                      "deletion");
    else if (ordering_in_store(stored->ordering) != ORDERING_NONE)
        problem_field(problem, "ordering",
                      "must be key or strict while there is delete_when, or an update could arrive "
                      "after its deletion");
}

void publisher_refuse_futile(const struct publisher_options *options,
                             const struct publisher_options *stored,
                             const struct topic_options *topic, uint64_t now_ms,
                             struct problem *problem)
{
    static const struct publisher_options none = {0};
    stored = stored != NULL ? stored : &none;
    const struct publisher_options fresh = {
        .target = if_new(options->target, stored->target),
        .headers = if_new(options->headers, stored->headers),
        .secret = if_new(options->secret, stored->secret),
        .filter = if_new(options->filter, stored->filter),
        .delete_when = if_new(options->delete_when, stored->delete_when),
        .delete_path = if_new(options->delete_path, stored->delete_path),
        .body_template = if_new(options->body_template, stored->body_template),
        .path_template = if_new(options->path_template, stored->path_template),
        .header_templates = if_new(options->header_templates, stored->header_templates),
        .ca_certificate = if_new(options->ca_certificate, stored->ca_certificate),
        .ordering = options->ordering != stored->ordering ? options->ordering : ORDERING_NONE};
    refuse_for_any(&fresh, now_ms, problem);
    refuse_unordered_deletions(options, stored, problem);
    if (topic->inbox.kind != INBOX_NONE)
        refuse_for_inbox(&fresh, topic, problem);
}
