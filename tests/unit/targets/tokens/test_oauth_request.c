/* Tests requests for tokens, and what servers answer to them. */
#include "src/targets/tokens/oauth_request.h"
#include "src/targets/tokens/token_answer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct publisher_options options(void)
{
    return (struct publisher_options){
        .oauth_client_id = slice_text("a:b"),
        .oauth_client_secret = slice_text("c d%"),
        .oauth_scope = slice_text("read write"),
    };
}

static void test_requests(void **state)
{
    struct oauth_request request = {0};
    struct publisher_options client = options();
    (void)state;
    oauth_request_make(&request, &client);
    /* a%3Ab:c%20d%25 */
    assert_string_equal((const char *)request.authorization.data,
                        "authorization: Basic YSUzQWI6YyUyMGQlMjU=");
    assert_string_equal(encoder_text(&request.form),
                        "grant_type=client_credentials&scope=read%20write");
    client.oauth_auth_method = CLIENT_SECRET_POST;
    client.oauth_scope = slice_of(NULL, 0);
    client.oauth_audience = slice_text("x");
    oauth_request_make(&request, &client);
    assert_int_equal(request.authorization.length, 0);
    assert_string_equal(encoder_text(&request.form), "grant_type=client_credentials&audience=x"
                                                     "&client_id=a%3Ab&client_secret=c%20d%25");
    oauth_request_close(&request);
}

static struct arena arena;
static struct token_answer answer;

static void read_answer(enum attempt_class class, uint16_t status, const char *body)
{
    const struct attempt attempt = {
        .class = class, .status = status, .response = slice_text("connection refused")};
    token_answer_read(&answer, &attempt, slice_text(body), "access_token", slice_text("s3cret"),
                      &arena);
}

static void expect_token(const char *body, uint64_t seconds)
{
    read_answer(ATTEMPT_OK, 200, body);
    assert_true(slice_is(answer.token, "t"));
    assert_int_equal(answer.seconds, seconds);
}

static void expect_reason(enum attempt_class class, uint16_t status, const char *body,
                          const char *why)
{
    read_answer(class, status, body);
    assert_int_equal(answer.token.length, 0);
    assert_string_equal(answer.why, why);
}

static void test_tokens(void **state)
{
    (void)state;
    expect_token("{\"access_token\":\"t\",\"token_type\":\"bearer\","
                 "\"expires_in\":60}",
                 60);
    expect_token("{\"access_token\":\"t\",\"expires_in\":\"90\"}", 90);
    expect_token("{\"access_token\":\"t\",\"expires_in\":59.9}", 59);
    expect_token("{\"access_token\":\"t\"}", 3600);
    expect_token("{\"access_token\":\"t\",\"expires_in\":null}", 3600);
    expect_token("{\"access_token\":\"t\",\"expires_in\":-5}", 3600);
    expect_token("{\"access_token\":\"t\",\"expires_in\":99999999999999999999}", 86400);
    arena_close(&arena);
}

static void test_reasons(void **state)
{
    static const char unusable[] = "the answer holds no usable token";
    (void)state;
    expect_reason(ATTEMPT_OK, 200, "", unusable);
    expect_reason(ATTEMPT_OK, 200, "[]", unusable);
    expect_reason(ATTEMPT_OK, 200, "{\"access_token\":7}", unusable);
    expect_reason(ATTEMPT_OK, 200, "{\"access_token\":\"a\\nb\"}", unusable);
    expect_reason(ATTEMPT_OK, 200, "{\"access_token\":\"t\",\"token_type\":\"MAC\"}",
                  "the token is of type MAC, not Bearer");
    expect_reason(ATTEMPT_HTTP_4XX, 401, "{\"fault\":{\"faultstring\":\"no key\"}}",
                  "the answer was 401 no key");
    expect_reason(ATTEMPT_HTTP_4XX, 401, "Bad credentials\n", "the answer was 401 Bad credentials");
    expect_reason(ATTEMPT_HTTP_4XX, 401, "not s3cret", "the answer was 401");
    expect_reason(ATTEMPT_CONNECT, 0, "", "connection refused");
    expect_reason(ATTEMPT_HTTP_4XX, 401,
                  "{\"error\":\"invalid_client\","
                  "\"error_description\":\"no such client\"}",
                  "the answer was 401 invalid_client no such client");
    expect_reason(ATTEMPT_HTTP_4XX, 403, "{\"error\":{\"status\":\"DENIED\",\"message\":\"no\"}}",
                  "the answer was 403 DENIED no");
    expect_reason(ATTEMPT_HTTP_5XX, 502, "<html>", "the answer was 502");
    expect_reason(ATTEMPT_HTTP_4XX, 400,
                  "{\"error\":\"invalid_client\","
                  "\"error_description\":\"'s3cret' is wrong\"}",
                  "the answer was 400");
    arena_close(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_reasons),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
