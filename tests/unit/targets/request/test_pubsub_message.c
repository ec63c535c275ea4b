/* Messages for Google Cloud Pub/Sub, the names of its topics, and its answers. */
#include "src/targets/request/pubsub_message.h"

#include "base/bounds.h"
#include "storage/model/command.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void add(struct encoder *attributes, const char *name, const char *value)
{
    attribute_encode(attributes, slice_text(name), slice_text(value));
}

static void expect_message(const struct encoder *attributes, struct publisher_options options,
                           const char *wanted)
{
    const struct message message = {.id = 42,
                                    .key = slice_text("k\"1"),
                                    .attributes = encoder_slice(attributes),
                                    .payload = slice_text("{\"n\":1}")};
    struct shared_message *shared = shared_message_new(0, &message);
    const struct delivery_send send = {.shared = shared, .options = &options};
    struct encoder out = {0};
    pubsub_message_write(&out, &send, message.payload, "msg_1");
    encoder_u8(&out, '\0');
    assert_string_equal((const char *)out.data, wanted);
    encoder_close(&out);
    shared_message_unref(shared);
}

static void test_messages(void **state)
{
    struct encoder attributes = {0};
    (void)state;
    add(&attributes, "kind", "a\"b");
    expect_message(&attributes, (struct publisher_options){0},
                   "{\"data\":\"eyJuIjoxfQ==\",\"attributes\":{\"kind\":"
                   "\"a\\\"b\",\"postoffice-id\":\"msg_1\"}}");
    expect_message(&attributes, (struct publisher_options){.ordering = ORDERING_KEY},
                   "{\"data\":\"eyJuIjoxfQ==\",\"attributes\":{\"kind\":"
                   "\"a\\\"b\",\"postoffice-id\":\"msg_1\"},"
                   "\"orderingKey\":\"k\\\"1\"}");
    encoder_close(&attributes);
}

/* Google takes a hundred attributes, and the message's own come first. */
static void test_no_room_for_our_attribute(void **state)
{
    struct encoder attributes = {0};
    char name[16];
    (void)state;
    for (int i = 0; i < PUBSUB_ATTRIBUTES; i++) {
        snprintf(name, sizeof name, "a%d", i);
        add(&attributes, name, "x");
    }
    const struct message message = {.attributes = encoder_slice(&attributes),
                                    .payload = slice_text("1")};
    struct shared_message *shared = shared_message_new(0, &message);
    const struct publisher_options options = {0};
    const struct delivery_send send = {
        .shared = shared, .options = &options, .doubt = true, .test = true};
    struct encoder out = {0};
    pubsub_message_write(&out, &send, message.payload, "msg_1");
    encoder_u8(&out, '\0');
    assert_null(strstr((const char *)out.data, "postoffice"));
    assert_null(pubsub_message_refusal(&send, out.length));
    assert_non_null(
        strstr(pubsub_message_refusal(&send, PUBSUB_BODY_BYTES), "larger than the 10 MiB"));
    encoder_close(&out);
    encoder_close(&attributes);
    shared_message_unref(shared);
}

static void expect_target(const char *target, const char *project, const char *topic)
{
    struct slice found_project;
    struct slice found_topic;
    const char *fault = pubsub_target_read(slice_text(target), &found_project, &found_topic);
    assert_true((fault == NULL) == (topic != NULL));
    if (topic != NULL) {
        assert_true(slice_is(found_project, project));
        assert_true(slice_is(found_topic, topic));
    }
}

static void test_targets(void **state)
{
    struct encoder url = {0};
    (void)state;
    expect_target("orders", "", "orders");
    expect_target("projects/shop/topics/a+b%c~d", "shop", "a+b%c~d");
    expect_target("projects/example.com:shop/topics/orders", "example.com:shop", "orders");
    expect_target("goo", "", "goo");
    expect_target("ab", NULL, NULL);
    expect_target("1orders", NULL, NULL);
    expect_target("google-orders", NULL, NULL);
    expect_target("orders/x", NULL, NULL);
    expect_target("projects/shop", NULL, NULL);
    expect_target("projects//topics/orders", NULL, NULL);
    expect_target("projects/shop/topics/", NULL, NULL);
    pubsub_url_write(&url, "https://h", slice_text("projects/p/topics/a+b%c"));
    assert_string_equal((const char *)url.data, "https://h/v1/projects/p/topics/a%2Bb%25c:publish");
    encoder_close(&url);
}

static void expect_answer(uint16_t status, const char *body, enum pubsub_fault fault,
                          const char *words)
{
    struct encoder out = {0};
    assert_int_equal(pubsub_answer_read(status, slice_text(body), &out), fault);
    encoder_u8(&out, '\0');
    assert_non_null(strstr((const char *)out.data, words));
    encoder_close(&out);
}

static void test_answers(void **state)
{
    (void)state;
    expect_answer(404,
                  "{\"error\":{\"code\":404,\"message\":\"Topic not found\","
                  "\"status\":\"NOT_FOUND\"}}",
                  PUBSUB_SETUP, "does not exist: NOT_FOUND: Topic not found");
    /* The status decides, not the number. */
    expect_answer(400,
                  "{\"error\":{\"status\":\"FAILED_PRECONDITION\","
                  "\"message\":\"KMS key\",\"details\":[{\"a\":1}]}}",
                  PUBSUB_SETUP, "KMS key");
    expect_answer(400, "{\"error\":{\"status\":\"INVALID_ARGUMENT\"}}", PUBSUB_INVALID,
                  "refuses the message");
    expect_answer(429, "too many", PUBSUB_SLOW_DOWN, "too many");
    expect_answer(401, "", PUBSUB_CREDENTIALS, "not accepted");
    expect_answer(502, "<html>", PUBSUB_BUSY, "<html>");
    expect_answer(500, "{\"error\":\"a text\"}", PUBSUB_BUSY, "a text");
}

/* Answers of proxies may be long, and each message of a request keeps one. */
static void test_long_answers_are_cut(void **state)
{
    struct encoder body = {0};
    struct encoder words = {0};
    (void)state;
    encoder_print(&body, "{\"error\":{\"status\":\"%09000d\",\"message\":\"%09000d\"}}", 0, 0);
    pubsub_answer_read(502, encoder_slice(&body), &words);
    assert_in_range(words.length, 2000, BOUND_RESPONSE_KEPT - 200);
    words.length = 0;
    pubsub_answer_read(502, slice_of(body.data + 1, body.length - 1), &words);
    assert_in_range(words.length, 2000, BOUND_RESPONSE_KEPT - 200);
    encoder_close(&body);
    encoder_close(&words);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages),
        cmocka_unit_test(test_no_room_for_our_attribute),
        cmocka_unit_test(test_targets),
        cmocka_unit_test(test_answers),
        cmocka_unit_test(test_long_answers_are_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
