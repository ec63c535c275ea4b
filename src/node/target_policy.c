#include "target_policy.h"

static int parse_ranges(const struct setting_list *list, struct address_range *ranges,
                        uint32_t *ret_count, struct error *error)
{
    for (uint32_t i = 0; i < list->count; i++) {
        int rc = address_range_parse(list->texts[i], &ranges[i], error);
        if (rc != 0)
            return rc;
    }
    *ret_count = list->count;
    return 0;
}

/* Skips names, whose addresses may change (leader/self_target_guard.h). */
static void add_own(struct address_policy *policy, const char *text)
{
    struct endpoint endpoint;
    if (endpoint_parse(text, &endpoint, NULL) == 0)
        (void)address_policy_own_endpoint(policy, &endpoint);
}

int target_policy_fill(const struct settings *settings, struct address_policy *ret_policy,
                       struct error *error)
{
    struct address_policy *policy = ret_policy;
    *policy = (struct address_policy){.strict = settings->target_strict,
                                      .loopback = settings_is_local(settings)};
    int rc = parse_ranges(&settings->target_allow, policy->allow, &policy->allow_count, error);
    if (rc == 0)
        rc = parse_ranges(&settings->customer_allow, policy->customer_allow,
                          &policy->customer_allow_count, error);
    if (rc == 0)
        rc = parse_ranges(&settings->target_deny, policy->deny, &policy->deny_count, error);
    for (uint32_t i = 0; i < settings->listen.count; i++)
        add_own(policy, settings->listen.texts[i]);
    add_own(policy, settings->raft_listen);
    for (uint32_t i = 0; i < settings->member_count; i++)
        add_own(policy, settings->members[i].address);
    return rc;
}
