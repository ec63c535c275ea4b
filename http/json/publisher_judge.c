#include "http/json/publisher_judge.h"

#include "base/clock.h"
#include "http/json/publisher_options.h"
#include "http/rules/limited.h"
#include "http/rules/publisher_secrets.h"
#include "storage/model/document.h"
#include "storage/model/target_mask.h"

/* The order by URL comes and goes with the method and the placeholder, unless the change names an
 * ordering. So a publisher that has had both without that order stays without it. */
static enum ordering ordering_after(const struct publisher_options *stored,
                                    const struct publisher_options *options,
                                    const struct backend_publisher_change *change)
{
    enum ordering usual = document_default_ordering(options);
    if (option_is_in(change->given, publisher_option_find("ordering")))
        return change->resets_ordering && usual == ORDERING_URL ? usual : options->ordering;
    bool follows = stored->ordering == document_default_ordering(stored) ||
                   (stored->ordering == ORDERING_URL && !document_has_url(options));
    return follows ? usual : stored->ordering;
}

struct publisher_options publisher_merge(const struct publisher_options *stored,
                                         const struct backend_publisher_change *change)
{
    struct publisher_options options = *stored;
    options_merge(&publisher_option_table, &options, &change->options, change->given);
    options.target_is_secret |= options.type == PUBLISHER_HTTP && change->leaves_secrecy_open &&
                                target_is_credential(options.target);
    options.ordering = ordering_after(stored, &options, change);
    /* The wide default does not outlast an option that makes it harmful. */
    options.has_wide_default &=
        !option_is_in(change->given, publisher_option_find("max_in_flight"));
    if (change->resets_in_flight || options.has_wide_default)
        publisher_options_reset_in_flight(&options);
    options.had_batch |= stored->batch != BATCH_NONE && options.batch == BATCH_NONE;
    return options;
}

static void refuse_masks(const struct publisher_options *options, struct problem *problem)
{
    if (target_stands_for_secret(options->target, options->target_is_secret))
        problem_field(problem, "target", secret_only_mask);
    if (publisher_headers_have_mask(options->headers))
        problem_field(problem, "headers", secret_only_mask);
    OPTIONS_FOREACH (option, publisher_option_table)
        if ((option->traits & OPTION_SENT) != 0 && option->type == OPTION_TEXT &&
            slice_is(*(const struct slice *)option_member(option, options), SECRET_MASK))
            problem_field(problem, option->name, secret_only_mask);
}

static void keep_secrets(const struct publisher_options *stored, struct publisher_options *wanted,
                         const struct judge_context *context, struct problem *problem)
{
    struct slice given_headers = wanted->headers;
    const char *text;
    const char *field =
        publisher_secrets_keep(wanted, stored, context->given, context->arena, &text);
    if (field != NULL)
        problem_field(problem, field, text);
    else if (!limited_moves_credentials(context->limited, wanted->type) &&
             (field = publisher_secrets_moved(wanted, stored, context->given, given_headers)) !=
                 NULL)
        problem_field(problem, field,
                      "must be given again, or removed with null: this token cannot use the stored "
                      "value for another URL, method, ca_certificate or OAuth grant");
}

/* A new URL keeps of_customer, so an operator who moves the publisher to an own service is told
 * how to take it over. `wanted` has faults. */
static void offer_takeover(struct publisher_options wanted, const struct judge_context *context,
                           struct problem *problem)
{
    struct problem others = {};
    if (context->limited == ROLE_SUBSCRIBE ||
        option_is_in(context->given, publisher_option_find("of_customer")))
        return;
    wanted.of_customer = CUSTOMER_NO;
    context->backend->publisher_faults(context->backend->context, &wanted, context->arena, &others);
    if (others.error_count == 0)
        problem_field(problem, "of_customer",
                      "allows only public addresses: if the URL is your own, also set it to no");
}

/* A stored value is never refused. But a new of_customer can forbid its address, which is a warning. */
static void add_faults(const struct publisher_options *wanted, const struct judge_context *context,
                       struct problem *problem)
{
    struct problem found = {0};
    unsigned earlier = problem->error_count;
    context->backend->publisher_faults(context->backend->context, wanted, context->arena, &found);
    for (const struct problem_error *each = found.errors; each < found.errors + found.error_count;
         each++)
        if (option_is_in(context->given, publisher_option_find(each->field)))
            problem_element(problem, each->field, each->element, each->text);
        else if (option_is_in(context->given, publisher_option_find("of_customer")))
            problem_advise(problem, each->field, each->text);
    if (problem->error_count > earlier)
        offer_takeover(*wanted, context, problem);
}

/* Most rules assume that the earlier ones hold, and so apply only while there is no error. */
void publisher_judge(const struct publisher_options *stored, struct publisher_options *wanted,
                     const struct judge_context *context, struct problem *problem)
{
    const char *field, *text;
    if (stored == NULL &&
        (text = limited_publisher_creation(context->limited, wanted->type)) != NULL)
        problem_from_code(problem, ERR_FORBIDDEN, NULL, text);
    if (problem->status != 0 && problem->status != 400)
        return;
    if ((field = publisher_options_conflict(wanted, &text)) != NULL)
        problem_field(problem, field, text);
    if (problem->status == 0 && !context->lacks_credentials &&
        (field = publisher_options_gap(wanted, &text)) != NULL)
        problem_field(problem, field, text);
    if (!context->keeps_masks && stored == NULL)
        refuse_masks(wanted, problem);
    if (context->backend != NULL)
        add_faults(wanted, context, problem);
    if (problem->status == 0 && !context->keeps_masks && stored != NULL)
        keep_secrets(stored, wanted, context, problem);
    if (problem->status == 0 && context->https_only &&
        (field = limited_plain_url(context->limited, stored, wanted, &text)) != NULL)
        problem_field(problem, field, text);
    if (problem->status == 0 &&
        (text = limited_publisher_change(context->limited, context->who, stored, wanted)) != NULL)
        problem_from_code(problem, ERR_FORBIDDEN, NULL, text);
    if (problem->status == 0)
        publisher_refuse_futile(wanted, stored, &context->topic, clock_wall_ms(), problem);
    if (problem->status == 0)
        publisher_advise(wanted, context, problem);
}
