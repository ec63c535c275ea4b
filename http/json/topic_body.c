/* Parses the request bodies about topics. */
#include "http/json/request_body.h"
#include "http/json/topic_options.h"

static const char *const names[] = {"name", TOPIC_OPTION_NAMES};
static const char *const change_names[] = {"name", "refuse_replaced_secret", TOPIC_OPTION_NAMES};

static uint64_t read_options(struct body_fields *fields, struct topic_options *options)
{
    uint64_t given = options_read(&topic_option_table, fields, false, options);
    if (body_fields_filled(fields, "when_full") == NULL)
        options->when_full = WHEN_FULL_DEFAULT;
    return given;
}

void request_body_topic(struct slice body, struct arena *arena, struct problem *problem,
                        struct topic_options *ret_options)
{
    struct body_fields fields;
    *ret_options = (struct topic_options){0};
    if (!body_fields_scan(&fields, body, names, arena, problem))
        return;
    body_fields_topic(&fields, "name", &ret_options->name);
    body_fields_forbid_dots(&fields, "name", ret_options->name);
    read_options(&fields, ret_options);
    const char *text;
    const char *field = inbox_options_fault(&ret_options->inbox, &text);
    if (field != NULL && problem->status == 0)
        problem_field(problem, field, text);
    if (ret_options->recovery_enabled && body_fields_filled(&fields, "origin_host") == NULL)
        problem_field(problem, "origin_host", PROBLEM_BLANK);
}

void request_body_topic_change(struct slice body, struct arena *arena, struct problem *problem,
                               struct backend_topic_change *ret_change)
{
    struct body_fields fields;
    *ret_change = (struct backend_topic_change){0};
    if (!body_fields_scan_strict(&fields, body, change_names, arena, problem))
        return;
    body_fields_forbid(&fields, "name", "cannot be changed");
    body_fields_boolean(&fields, "refuse_replaced_secret", BODY_OPTIONAL,
                        &ret_change->refuses_replaced);
    ret_change->given = read_options(&fields, &ret_change->options);
}
