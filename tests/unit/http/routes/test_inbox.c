/* The signatures of senders, with their published examples, and the list of refusals. */
#include "base/bounds.h"
#include "http/rules/inbox_signature.h"
#include "http/server/inbox_refusals.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

struct example {
    enum inbox_kind kind;
    const char *secret;
    const char *body;
    uint64_t seconds;          /* 0: no time is signed. */
    const char *headers[3][2]; /* The signature comes first. */
};

#define STRIPE_SIGNATURE "a0c091828640f0b68061abc7c03981ad1100ff7160c5dba6b656239494a2b537"

/* Those of GitHub, Slack and Standard Webhooks are from their documentation. The other two were
 * computed with Python's hmac. */
static const struct example examples[] = {
    {INBOX_GITHUB,
     "It's a Secret to Everybody",
     "Hello, World!",
     0,
     {{"x-hub-signature-256",
       "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"}}},
    {INBOX_SLACK,
     "8f742231b10e8888abcd99yyyzzz85a5",
     "token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow&channel_id=G8PSS9T3V"
     "&channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner&command=%2Fwebhook-collect&text="
     "&response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands%2FT1DC2JH3J%2F397700885554%2F96rGlfmib"
     "IGlgcZRskXaIFfN&trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c",
     1531420618,
     {{"x-slack-signature", "v0=a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503"},
      {"x-slack-request-timestamp", "1531420618"}}},
    {INBOX_STANDARD,
     "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
     "{\"test\": 2432232314}",
     1614265330,
     {{"webhook-signature", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="},
      {"webhook-timestamp", "1614265330"},
      {"webhook-id", "msg_p5jXN8AQM9LWM0D4loKWxJek"}}},
    {INBOX_STRIPE,
     "whsec_test",
     "{\"id\": \"evt_1\"}",
     1700000000,
     {{"stripe-signature", "t=1700000000,v1=" STRIPE_SIGNATURE}}},
    {INBOX_SHOPIFY,
     "hush",
     "{\"id\": 1}",
     0,
     {{"x-shopify-hmac-sha256", "E9XxLgppVNX12rqWuu0/CN/43MeuZC0xdhRuMq1MPWg="}}},
};
enum { EXAMPLES = sizeof examples / sizeof *examples, STANDARD = 2, STRIPE = 3 };

static const char *verify_with(const struct example *example, const struct inbox_options *inbox,
                               uint64_t seconds)
{
    struct head_field fields[3];
    struct inbox_request request = {.fields = fields, .body = slice_text(example->body)};
    for (size_t i = 0; i < 3 && example->headers[i][0] != NULL; i++)
        fields[request.field_count++] = (struct head_field){slice_text(example->headers[i][0]),
                                                            slice_text(example->headers[i][1])};
    struct inbox_verifier *verifier = inbox_verifier_new();
    const char *fault = inbox_verify(verifier, inbox, &request, seconds * 1000);
    inbox_verifier_free(verifier);
    return fault;
}

static const char *verify_at(const struct example *example, uint64_t seconds)
{
    const struct inbox_options inbox = {.kind = example->kind,
                                        .secret = slice_text(example->secret)};
    return verify_with(example, &inbox, seconds);
}

static void test_examples_pass_within_five_minutes(void **state)
{
    (void)state;
    for (const struct example *each = examples; each < examples + EXAMPLES; each++) {
        assert_null(verify_at(each, each->seconds + 300));
        if (each->seconds == 0)
            continue;
        assert_null(verify_at(each, each->seconds - 300));
        assert_non_null(strstr(verify_at(each, each->seconds + 301), "older"));
        assert_non_null(strstr(verify_at(each, each->seconds - 301), "ahead"));
    }
}

static void test_a_header_that_is_changed_or_cut_fails(void **state)
{
    char text[200];
    (void)state;
    for (const struct example *each = examples; each < examples + EXAMPLES; each++) {
        for (size_t i = 0; i < 3 && each->headers[i][0] != NULL; i++) {
            struct example changed = *each;
            changed.headers[i][1] = text;
            /* Base64 may lack its padding, and has spare bits before it. */
            size_t length = strlen(each->headers[i][1]);
            length -= each->headers[i][1][length - 1] == '=' ? 2 : 0;
            for (size_t at = 0; at < length; at++) {
                snprintf(text, sizeof text, "%s", each->headers[i][1]);
                text[at] = text[at] == '1' ? '2' : '1';
                assert_non_null(verify_at(&changed, each->seconds));
                text[at] = '\0';
                assert_non_null(verify_at(&changed, each->seconds));
            }
        }
    }
}

static void test_one_of_several_signatures_is_enough(void **state)
{
    struct example standard = examples[STANDARD], stripe = examples[STRIPE];
    (void)state;
    standard.headers[0][1] = "v1a,abc v1,AAAA9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE= "
                             "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
    assert_null(verify_at(&standard, standard.seconds));
    stripe.headers[0][1] = "v1=00, v1=" STRIPE_SIGNATURE ",t=1700000000";
    assert_null(verify_at(&stripe, stripe.seconds));
    stripe.headers[0][1] = "t=1700000000,v0=" STRIPE_SIGNATURE;
    assert_non_null(verify_at(&stripe, stripe.seconds));
    /* A fresh time beside the signed one does not make an old request new. */
    stripe.headers[0][1] = "t=1800000000,t=1700000000,v1=" STRIPE_SIGNATURE;
    assert_non_null(verify_at(&stripe, 1800000000));
    stripe.headers[0][1] = "t=1700000000,t=1800000000,v1=" STRIPE_SIGNATURE;
    assert_non_null(verify_at(&stripe, 1800000000));
}

static void test_a_replaced_secret_expires(void **state)
{
    const struct inbox_options inbox = {.kind = INBOX_GITHUB,
                                        .secret = slice_text("new"),
                                        .previous_secret = slice_text(examples[0].secret),
                                        .previous_secret_until_ms = 2000};
    (void)state;
    assert_null(verify_with(&examples[0], &inbox, 1));
    assert_non_null(verify_with(&examples[0], &inbox, 2));
}

/* ---- Refusals ---- */

static void refuse(struct inbox_refusals *refusals, uint32_t topic_id, uint32_t node_id,
                   uint16_t status, uint64_t ms)
{
    static char headers[5000];
    memset(headers, 'h', sizeof headers);
    inbox_refusals_add(refusals,
                       (struct inbox_refusal){.topic_id = topic_id,
                                              .node_id = node_id,
                                              .status = status,
                                              .last_ms = ms,
                                              .reason = slice_text("why"),
                                              .headers = slice_of(headers, sizeof headers)});
}

static json_t *listed(const struct inbox_refusals *refusals, uint32_t topic_id)
{
    struct encoder out = {0};
    struct json_writer json = json_writer_of(&out);
    inbox_refusals_write(refusals, topic_id, &json);
    assert_true(out.length < BOUND_INBOX_REFUSALS * 1024);
    json_t *list = json_loads(encoder_text(&out), 0, NULL);
    encoder_close(&out);
    return list;
}

static json_int_t number_at(const json_t *list, size_t index, const char *name)
{
    return json_integer_value(json_object_get(json_array_get(list, index), name));
}

static void test_refusals_are_bounded_and_the_oldest_go(void **state)
{
    struct inbox_refusals refusals;
    (void)state;
    inbox_refusals_init(&refusals);
    for (uint32_t id = 2; id < 2 * BOUND_INBOX_REFUSING; id++) {
        refuse(&refusals, id, 1, 401, id);
        refuse(&refusals, 1, 1, (uint16_t)id, id);
    }
    assert_int_equal(refusals.topic_count, BOUND_INBOX_REFUSING);
    json_t *busy = listed(&refusals, 1), *old = listed(&refusals, 2);
    assert_int_equal(json_array_size(busy), BOUND_INBOX_REFUSALS);
    assert_int_equal(number_at(busy, 0, "status"), 2 * BOUND_INBOX_REFUSING - 1);
    assert_int_equal(json_array_size(old), 0);
    json_decref(busy);
    json_decref(old);
    inbox_refusals_close(&refusals);
}

static void tell(struct inbox_refusals *from, struct inbox_refusals *to, size_t lost_bytes)
{
    struct encoder news = {0};
    inbox_refusals_take_news(from, &news);
    inbox_refusals_add_news(to, slice_of(news.data, news.length - lost_bytes));
    news.length = 0;
    inbox_refusals_take_news(from, &news);
    assert_int_equal(news.length, 0);
    encoder_close(&news);
}

static void test_news_replace_counts_and_keep_the_order_of_time(void **state)
{
    struct inbox_refusals one, two;
    (void)state;
    inbox_refusals_init(&one);
    inbox_refusals_init(&two);
    refuse(&one, 1, 1, 401, 10);
    tell(&one, &two, 0);
    refuse(&one, 1, 1, 401, 20);
    refuse(&two, 1, 2, 401, 30);
    tell(&one, &two, 0);
    refuse(&one, 1, 1, 413, 40);
    tell(&one, &two, 1);
    json_t *list = listed(&two, 1);
    assert_int_equal(json_array_size(list), 2);
    assert_int_equal(number_at(list, 0, "node"), 2);
    assert_int_equal(number_at(list, 1, "count"), 2);
    json_decref(list);
    inbox_refusals_close(&one);
    inbox_refusals_close(&two);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_examples_pass_within_five_minutes),
        cmocka_unit_test(test_a_header_that_is_changed_or_cut_fails),
        cmocka_unit_test(test_one_of_several_signatures_is_enough),
        cmocka_unit_test(test_a_replaced_secret_expires),
        cmocka_unit_test(test_refusals_are_bounded_and_the_oldest_go),
        cmocka_unit_test(test_news_replace_counts_and_keep_the_order_of_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
