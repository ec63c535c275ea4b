/* What happens when a customer changes an option of the vendor's publisher. A new option needs a row
 * here: CONTRIBUTING.md has the questions to ask. */
#include "http/rules/limited.h"
#include "http/rules/publisher_secrets.h"
#include "storage/model/feature_level.h"
#include "storage/model/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum effect {
    HARMLESS = 0,
    CONFINES = 1,
    UNSIGNS = 2,
    NEEDS_CREDENTIALS = 4, /* Stored ones must be given again. */
    REFUSED = 8,
};

static const struct {
    const char *name;
    unsigned effects;
} rows[] = {
    {"target", CONFINES | UNSIGNS | NEEDS_CREDENTIALS},
    {"oauth_token_url", CONFINES | UNSIGNS | NEEDS_CREDENTIALS},
    {"method", CONFINES | NEEDS_CREDENTIALS},
    {"body_template", CONFINES | NEEDS_CREDENTIALS},
    {"headers", CONFINES},
    {"body_format", UNSIGNS},
    {"ca_certificate", NEEDS_CREDENTIALS},
    {"oauth_client_id", NEEDS_CREDENTIALS},
    {"oauth_scope", NEEDS_CREDENTIALS},
    {"oauth_audience", NEEDS_CREDENTIALS},
    {"of_customer", REFUSED},
    {"google_audience", REFUSED},
    /* These prove who sends, and do not change what is asked of the target. */
    {"basic_auth", HARMLESS},
    {"bearer_token", HARMLESS},
    {"secret", HARMLESS},
    {"client_certificate", HARMLESS},
    {"client_key", HARMLESS},
    {"oauth_client_secret", HARMLESS},
    {"oauth_auth_method", HARMLESS},
    /* These choose which messages go, and when. */
    {"seconds_timeout", HARMLESS},
    {"seconds_retry", HARMLESS},
    {"retry_max_seconds", HARMLESS},
    {"chunk_size", HARMLESS},
    {"max_in_flight", HARMLESS},
    {"max_attempts", HARMLESS},
    {"guarantee", HARMLESS},
    {"expire_after_seconds", HARMLESS},
    {"rate_limit_per_second", HARMLESS},
    {"rate_limit_per_minute", HARMLESS},
    {"ordering", HARMLESS},
    {"on_poison", HARMLESS},
    {"filter", HARMLESS},
    {"dead_letter_seconds", HARMLESS},
    {"success_statuses", HARMLESS},
    {"dead_statuses", HARMLESS},
    /* The target never sees these. */
    {"name", HARMLESS},
    {"description", HARMLESS},
    {"target_is_secret", HARMLESS},
};

static unsigned effects_of_change(const struct option_info *option, struct slice headers)
{
    struct publisher_options old;
    publisher_options_init(&old);
    old.target = slice_text("https://inner/hook");
    old.oauth_token_url = slice_text("https://inner/token");
    old.oauth_client_secret = slice_text("the vendor's");
    old.max_in_flight = 2;
    struct publisher_options new = old;
    void *member = (char *)&new + option->offset;
    if (member == &new.headers)
        new.headers = headers;
    else if (option->type >= OPTION_TEXT)
        *(struct slice *)member = slice_text("https://inner/other");
    else
        *(uint8_t *)member ^= 1;
    if (limited_publisher_change(ROLE_SUBSCRIBE, slice_text("acme"), &old, &new) != NULL)
        return REFUSED;
    limited_mark_publisher(ROLE_SUBSCRIBE, FEATURE_LEVEL_KNOWN, &old, &new);
    const char *moved = publisher_secrets_moved(&new, &old, option_bit(option), new.headers);
    return ((new.of_customer &CUSTOMER_CONFINED) != 0 ? CONFINES : 0u) |
           ((new.of_customer &CUSTOMER_UNSIGNED) != 0 ? UNSIGNS : 0u) |
           (moved != NULL ? NEEDS_CREDENTIALS : 0u);
}

static void test_every_option_has_a_row_that_the_rules_follow(void **state)
{
    enum { ROWS = sizeof rows / sizeof *rows };
    struct encoder headers = {0};
    (void)state;
    text_list_add(&headers, slice_text("x-tenant"));
    text_list_add(&headers, slice_text("another"));
    OPTIONS_FOREACH (option, publisher_option_table) {
        size_t i = 0;
        if (option->name == NULL)
            continue;
        unsigned effects = effects_of_change(option, encoder_slice(&headers));
        while (i < ROWS && strcmp(rows[i].name, option->name) != 0)
            i++;
        if (i == ROWS)
            fail_msg("say here what a customer's change of %s does to confinement and credentials",
                     option->name);
        else if (effects != rows[i].effects)
            fail_msg("%s has the effects %u, and its row says %u", option->name, effects,
                     rows[i].effects);
    }
    encoder_close(&headers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_option_has_a_row_that_the_rules_follow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
