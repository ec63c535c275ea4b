/* Sessions of the web admin: what stands for one, and what does not. */
#include "src/access/member_pass.h"
#include "src/access/session.h"
#include "src/access/token_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static const uint8_t cluster[SESSION_CLUSTER_ID] = {1, 2, 3};

static struct session_keys keys_of(const char *secret, const char *also)
{
    struct session_keys keys = {0};
    session_keys_set(&keys, slice_text(secret), slice_text(also));
    return keys;
}

static struct token token_of(const char *name, const char *text)
{
    struct token token = {.name = slice_text(name)};
    token_text_digest(slice_text(text), token.digest);
    return token;
}

static bool belongs(const char *text, const struct session_keys *keys, const uint8_t *cluster_id,
                    const struct token *token)
{
    struct session session;
    return session_read(slice_text(text), &session) && slice_equal(session.name, token->name) &&
           session_belongs(&session, keys, cluster_id, token);
}

static void test_a_session_is_of_one_token_and_cluster(void **state)
{
    (void)state;
    static const uint8_t other_cluster[SESSION_CLUSTER_ID] = {1, 2, 4};
    struct session_keys keys = keys_of("a secret of sixteen", "");
    struct session_keys others = keys_of("another one of them", "");
    struct token token = token_of("m.a-r_ia", "po_1");
    struct token renewed = token_of("m.a-r_ia", "po_2");
    char text[SESSION_TEXT_SIZE];
    session_write(&keys, cluster, &token, 1700000000, text);
    struct session session;
    assert_true(session_read(slice_text(text), &session));
    assert_int_equal(session.expires_s, 1700000000);
    assert_true(belongs(text, &keys, cluster, &token));
    assert_false(belongs(text, &keys, cluster, &renewed));
    assert_false(belongs(text, &keys, other_cluster, &token));
    assert_false(belongs(text, &others, cluster, &token));
}

/* Nothing of it can be changed: not the name, not the time. */
static void test_a_changed_session_is_none(void **state)
{
    (void)state;
    struct session_keys keys = keys_of("a secret of sixteen", "");
    struct token token = token_of("maria", "po_1");
    char text[SESSION_TEXT_SIZE];
    session_write(&keys, cluster, &token, 1700000000, text);
    for (size_t i = 0; text[i] != '\0'; i++) {
        char kept = text[i];
        text[i] = kept == '1' ? '2' : '1';
        assert_false(belongs(text, &keys, cluster, &token));
        text[i] = kept;
    }
    assert_true(belongs(text, &keys, cluster, &token));
}

static void test_both_secrets_count_while_one_replaces_the_other(void **state)
{
    (void)state;
    struct session_keys before = keys_of("the old secret, long", "");
    struct session_keys between = keys_of("the new secret, long", "the old secret, long");
    struct session_keys after = keys_of("the new secret, long", "");
    struct token token = token_of("maria", "po_1");
    char text[SESSION_TEXT_SIZE];
    session_write(&before, cluster, &token, 5, text);
    assert_true(belongs(text, &between, cluster, &token));
    assert_false(belongs(text, &after, cluster, &token));
    session_write(&between, cluster, &token, 5, text);
    assert_true(belongs(text, &after, cluster, &token));
}

#define MAC "0123456789012345678901234567890123456789012"

static void test_other_forms(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "",
        MAC,
        MAC ".",
        MAC ".1",
        MAC ".1.",
        MAC ".x.maria",
        MAC "..maria",
        MAC ".-1.maria",
        MAC ".12345678901234567890.maria",
        MAC "1.maria",
        MAC ".1." MAC MAC,
    };
    struct session session;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (session_read(slice_text(texts[i]), &session))
            fail_msg("%s is read", texts[i]);
    assert_true(session_read(slice_text(MAC ".1.m"), &session));
}

/* A node that joins shows that it knows the secret, and nobody can go on using that for long. */
static void test_a_pass_is_good_for_minutes(void **state)
{
    (void)state;
    struct session_keys keys = keys_of("a secret of sixteen", "");
    struct session_keys others = keys_of("another one of them", "");
    struct token token = token_of("member", "po_1");
    char text[SESSION_TEXT_SIZE];
    member_pass_write(&keys, 1700000000, text);
    struct slice pass = slice_text(text);
    assert_true(member_pass_is_good(&keys, 1700000000, pass));
    assert_false(member_pass_is_good(&others, 1700000000, pass));
    assert_false(member_pass_is_good(&keys, 1700003600, pass));
    assert_false(member_pass_is_good(&keys, 1699990000, pass));
    session_write(&keys, cluster, &token, 1700000100, text);
    assert_false(member_pass_is_good(&keys, 1700000000, slice_text(text)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_session_is_of_one_token_and_cluster),
        cmocka_unit_test(test_a_changed_session_is_none),
        cmocka_unit_test(test_both_secrets_count_while_one_replaces_the_other),
        cmocka_unit_test(test_other_forms),
        cmocka_unit_test(test_a_pass_is_good_for_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
