/* Reports the long-lived tokens (src/access/token_book.h) that expire within a week, and those that
 * a member refuses because they have expired. */
#include "survey.h"

#include "base/clock.h"
#include "base/json_write.h"

static void advise(struct survey *survey, struct trouble_entry *entry, const char *name)
{
    bool is_of_cluster = token_book_named(survey->service->parts.tokens, slice_text(name)) != NULL;
    entry->remedy = is_of_cluster ? "Renew the token, and give its client the new secret."
                                  : "Create the token again in --api-tokens-file, and give its "
                                    "client the new secret.";
    entry->advice =
        troubles_print(survey->list, "%s If nobody needs it any more, revoke it.", entry->remedy);
    entry->token = is_of_cluster ? name : NULL;
    if (is_of_cluster)
        entry->command =
            troubles_print(survey->list, "postoffice token rotate %s --expires 90d", name);
}

static void add_expiring(struct survey *survey, const struct token *token)
{
    char time[TIME_TEXT_SIZE];
    struct trouble_entry *entry = troubles_add(survey->list, TROUBLE_TOKEN_EXPIRING);
    if (entry == NULL)
        return;
    const char *name =
        troubles_print(survey->list, "%.*s", (int)token->name.length, token->name.data);
    entry->title = troubles_print(survey->list, "Token %s expires within a week", name);
    entry->text =
        troubles_print(survey->list, "The token %s expires at %s. Its requests then get 401.", name,
                       time_text(token->expires_ms, time));
    advise(survey, entry, name);
}

/* Returns the name of the expired token that the member has last refused, or "". */
static const char *refused_by(const struct service *service, uint32_t node_id)
{
    if (node_id == service->parts.node_id)
        return service_refused_token(service);
    const struct peer_report *report = peers_find(gateway_peers(service->parts.gateway), node_id);
    return peer_report_is_fresh(report, clock_ms()) ? report->figures.refused_token : "";
}

static void check_refusals(struct survey *survey, const struct backend_status *status, uint32_t at)
{
    const char *name = refused_by(survey->service, status->members[at].id);
    bool is_new = name[0] != '\0';
    for (uint32_t i = 0; i < at; i++)
        is_new &= strcmp(name, refused_by(survey->service, status->members[i].id)) != 0;
    struct trouble_entry *entry = is_new ? troubles_add(survey->list, TROUBLE_TOKEN_EXPIRED) : NULL;
    if (entry == NULL)
        return;
    entry->title = troubles_print(survey->list, "Token %s has expired, and is still in use", name);
    entry->text = troubles_print(
        survey->list,
        "The token %s has expired. Node %u has refused its requests in the last hour.", name,
        status->members[at].id);
    advise(survey, entry, name);
}

void survey_check_tokens(struct survey *survey, const struct backend_status *status)
{
    const struct token_book *book = survey->service->parts.tokens;
    const struct token *token;
    uint64_t until_ms = survey->now_ms + TOKEN_NOTICE_MS;
    uint32_t place = 0;
    while ((token = token_book_next_ending(book, survey->now_ms, until_ms, &place)) != NULL)
        add_expiring(survey, token);
    for (uint32_t i = 0; i < status->member_count; i++)
        check_refusals(survey, status, i);
}
