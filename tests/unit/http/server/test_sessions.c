/* Signing in to the web admin: the cookie, and what may be done by it. */
#include "tests/unit/http/each_house.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define ID "01234567-0123-0123-0123-0123456789ab"
#define COOKIE "Cookie: a=b; postoffice-session-" ID "=good-session\r\n"
#define OWN "Sec-Fetch-Site: same-origin\r\n"

static const struct backend_caller maria = {.kind = CALLER_OF_STORE,
                                            .token_id = 7,
                                            .role = ROLE_OPERATE,
                                            .name = {(const uint8_t *)"maria", 5}};
static char *last;

static int open_all(void **state)
{
    open_house(state);
    house.fake.caller = &maria;
    memcpy(house.fake.status.cluster_id, ID, sizeof ID);
    return 0;
}

static int close_all(void **state)
{
    free(last);
    last = NULL;
    return close_house(state);
}

static void expect(const char *method, const char *path, const char *headers, const char *body,
                   int status)
{
    char text[2048];
    int client = client_connect(&house);
    snprintf(text, sizeof text, "%s %s HTTP/1.1\r\nHost: h\r\n%sContent-Length: %zu\r\n\r\n%s",
             method, path, headers, strlen(body), body);
    free(last);
    last = client_exchange(&house, client, text);
    close(client);
    assert_non_null(last);
    if (answer_status(last) != status)
        fail_msg("%s %s %s: %s", method, path, headers, last);
}

static void expect_text(const char *wanted)
{
    if (strcasestr(last, wanted) == NULL)
        fail_msg("%s is not in %s", wanted, last);
}

static void test_signing_in_and_out(void **state)
{
    (void)state;
    expect("POST", "/api/session", "", "{\"token\":\"good\"}", 200);
    expect_text("\r\nset-cookie: postoffice-session-" ID
                "=good-session; Path=/; HttpOnly; SameSite=Strict\r\n");
    expect_text("\r\n\r\n{\"needed\":true,\"name\":\"maria\",\"role\":"
                "\"operate\",\"topics\":null,\"expires_at\":null,\"cluster_name\":null,\"node\":1,"
                "\"version\":\"" POSTOFFICE_VERSION "\",\"level\":");
    expect("GET", "/api/session", COOKIE, "", 200);
    expect_text("\"name\":\"maria\"");
    expect_text("\r\ncache-control: no-store\r\n");
    expect("GET", "/api/session", "", "", 200);
    expect_text("{\"needed\":true,\"name\":null,\"role\":null,");
    expect("DELETE", "/api/session", COOKIE OWN, "", 204);
    expect_text("\r\nset-cookie: postoffice-session-" ID
                "=; Path=/; HttpOnly; SameSite=Strict; Max-Age=0\r\n");
}

static void test_wrong_tokens(void **state)
{
    (void)state;
    expect("POST", "/api/session", "", "{\"token\":\"bad\"}", 401);
    assert_null(strcasestr(last, "set-cookie"));
    expect("POST", "/api/session", "", "{}", 400);
    expect("POST", "/api/session", "", "{\"token\":7}", 400);
    expect("POST", "/api/session", "", "{\"tokn\":\"good\"}", 400);
    house.fake.status.cluster_id[0] = '\0';
    expect("POST", "/api/session", "", "{\"token\":\"good\"}", 503);
}

static void test_where_no_token_is_needed(void **state)
{
    (void)state;
    house.fake.caller = NULL;
    expect("GET", "/api/session", "", "", 200);
    expect_text("{\"needed\":false,\"name\":\"anonymous\",\"role\":\"admin\",");
    expect("POST", "/api/session", "", "{\"token\":\"x\"}", 200);
    assert_null(strcasestr(last, "set-cookie"));
}

static void test_https(void **state)
{
    (void)state;
    expect("POST", "/api/session", "Origin: https://h\r\n", "{\"token\":\"good\"}", 200);
    expect_text("; SameSite=Strict; Secure\r\n");
}

static void test_reading_by_cookie(void **state)
{
    (void)state;
    /* A cache that knows nothing of our cookie must not give it to others. */
    expect("GET", "/api/topics", COOKIE, "", 200);
    expect_text("\r\ncache-control: no-store\r\n");
    expect("GET", "/api/topics", "", "", 401);
    expect("GET", "/api/tokens", COOKIE, "", 403);
    expect("GET", "/api/topics", "Cookie: postoffice-session-" ID "=bad\r\n", "", 401);
    expect_text("sign in again");
    expect("GET", "/api/topics", "Cookie: postoffice-session-" ID "x=good-session\r\n", "", 401);
    /* The header may be that of a proxy. */
    expect("GET", "/api/topics", COOKIE "Authorization: Bearer bad\r\n", "", 200);
    expect("GET", "/api/topics", COOKIE "Authorization: Negotiate abc\r\n", "", 200);
    expect("POST", "/api/publishers/7/pause", COOKIE "Authorization: Bearer bad\r\n", "", 403);
    house.fake.revoked = true;
    expect("GET", "/api/topics", COOKIE, "", 401);
}

static void test_changing_by_cookie(void **state)
{
    static const char path[] = "/api/publishers/7/pause";
    (void)state;
    expect("POST", path, COOKIE, "{}", 403);
    expect_text("must come from its page");
    expect("POST", path, COOKIE "Sec-Fetch-Site: none\r\n", "{}", 403);
    expect("POST", path, COOKIE "Sec-Fetch-Site: cross-site\r\n", "{}", 403);
    expect("POST", path, COOKIE "Origin: http://evil\r\n", "{}", 403);
    expect("POST", path, COOKIE "Origin: null\r\n", "{}", 403);
    expect("POST", path, COOKIE "Origin: http://h\r\n", "{}", 200);
    expect("POST", path, COOKIE OWN, "{}", 200);
    expect("POST", path, COOKIE "Authorization: Bearer good\r\n", "{}", 200);
}

/* A proxy that asks for a password of its own has the browser add that to every request. */
static void test_behind_a_proxy_with_a_password(void **state)
{
    static const char path[] = "/api/publishers/7/pause";
    static const char password[] = "Authorization: Basic eDp5\r\n";
    char headers[512];
    (void)state;
    snprintf(headers, sizeof headers, COOKIE "%s", password);
    expect("GET", "/api/topics", headers, "", 200);
    expect("POST", path, headers, "{}", 403);
    snprintf(headers, sizeof headers, COOKIE OWN "%s", password);
    expect("POST", path, headers, "{}", 200);
    expect("GET", "/api/topics", password, "", 401);
    expect_text("This token is unknown");
}

/* Nor can another site sign somebody in or out. */
static void test_sessions_of_other_pages(void **state)
{
    static const char good[] = "{\"token\":\"good\"}";
    (void)state;
    expect("POST", "/api/session", "Origin: http://evil\r\n", good, 403);
    expect("POST", "/api/session", "Sec-Fetch-Site: same-site\r\n", good, 403);
    expect("DELETE", "/api/session", COOKIE "Origin: http://evil\r\n", "", 403);
    expect("POST", "/api/session", "Origin: http://h\r\n", good, 200);
}

/* Another node leads: it is told who asks, and needs no cookie. */
static void test_sent_on(void **state)
{
    (void)state;
    house.fake.elsewhere = true;
    house.fake.log[0] = '\0';
    expect("GET", "/api/topics", COOKIE, "", 200);
    assert_non_null(strstr(house.fake.log, "recognize 2 7 maria\n"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_signing_in_and_out),
        TEST(test_wrong_tokens),
        TEST(test_where_no_token_is_needed),
        TEST(test_https),
        TEST(test_reading_by_cookie),
        TEST(test_changing_by_cookie),
        TEST(test_sessions_of_other_pages),
        TEST(test_sent_on),
        TEST(test_behind_a_proxy_with_a_password),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
