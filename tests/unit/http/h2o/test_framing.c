/* Where a request ends, and what becomes of its bytes.
 * Finds request smuggling: ambiguous framing, or a request that parses differently when it arrives
 * in pieces. */
#include "tests/unit/http/each_house.h"

#include "base/logger.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define MESSAGE "{\"topic\":\"t\",\"payload\":{\"a\": 1},\"attributes\":{}}"
#define POST "POST /api/messages HTTP/1.1\r\nHost: h\r\n"

static void expect_status(const char *text, int status)
{
    int client = client_connect(&house);
    char *answer = client_exchange(&house, client, text);
    if (answer_status(answer) != status)
        fail_msg("%s\n---\n%s", text, answer);
    free(answer);
    close(client);
}

/* Sizes that are none, and a bare line feed. */
static void test_chunk_sizes(void **state)
{
    (void)state;
    static const char *const chunks[] = {
        "30g\r\n" MESSAGE "\r\n0\r\n\r\n",     "0x30\r\n" MESSAGE "\r\n0\r\n\r\n",
        "30\n" MESSAGE "\r\n0\r\n\r\n",        "30 \r\n" MESSAGE "\r\n0\r\n\r\n",
        "30;a\rb\r\n" MESSAGE "\r\n0\r\n\r\n", "30\r\n" MESSAGE "\n0\r\n\r\n",
        "30\r\n" MESSAGE "\r\r\n0\r\n\r\n",    "30\r\n" MESSAGE "\r\n0\r\na: b\n\r\n",
        "30\r\n" MESSAGE "\r\n0\r\n\n"};
    for (size_t i = 0; i < sizeof chunks / sizeof *chunks; i++) {
        char text[256];
        snprintf(text, sizeof text, POST "Transfer-Encoding: chunked\r\n\r\n%s", chunks[i]);
        expect_status(text, 400);
    }
}

static void test_doubts(void **state)
{
    (void)state;
    expect_status(POST "Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n"
                       "30\r\n" MESSAGE "\r\n0\r\n\r\n",
                  400);
    expect_status(POST "Content-Length: 48\r\nContent-Length: 48\r\n\r\n" MESSAGE, 400);
    expect_status("GET /livez HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400);
    expect_status("G(T /livez HTTP/1.1\r\nHost: h\r\n\r\n", 400);
    expect_status("GET /livez HTTP/1.1\r\nHost: h\r\nHost: h\r\n\r\n", 400);
    expect_status("GET /livez HTTP/1.1\r\nHost: h\r\nA: b\r\n c\r\n\r\n", 400);
}

static void test_habits_of_clients(void **state)
{
    (void)state;
    expect_status(POST "Expect:\r\nTransfer-Encoding: chunked\r\n\r\n"
                       "30 \t;a=b\r\n" MESSAGE "\r\n0\r\n\r\n",
                  201);
    expect_status("\r\n\r\n\n" POST "Content-Length: 48 \r\n\r\n" MESSAGE, 201);
    expect_status(POST "Transfer-Encoding: gzip, chunked\r\n\r\n", 501);
    expect_status(POST "Transfer-Encoding: chunked, gzip\r\n\r\n", 400);
    int client = client_connect(&house);
    char *answer = client_exchange(&house, client,
                                   POST "Content-Encoding: gzip\r\nContent-Length: 1\r\n\r\nx");
    assert_int_equal(answer_status(answer), 415);
    assert_non_null(strstr(answer, "\r\naccept-encoding: identity\r\n"));
    free(answer);
    close(client);
}

/* A body of exactly the limit is taken, however it is framed. */
static void test_largest_body(void **state)
{
    (void)state;
    enum { LIMIT = 1 << 20 }; /* As http_client.c sets it. */
    char *text = malloc(LIMIT + 512);
    for (int chunked = 0; chunked <= 1; chunked++) {
        for (int over = 0; over <= 1; over++) {
            int size = LIMIT + over;
            int length = snprintf(text, 512, "POST /api/messages HTTP/1.1\r\nHost: h\r\n");
            if (chunked)
                length +=
                    snprintf(text + length, 64, "Transfer-Encoding: chunked\r\n\r\n%x\r\n", size);
            else
                length += snprintf(text + length, 64, "Content-Length: %d\r\n\r\n", size);
            memset(text + length, ' ', (size_t)size);
            memcpy(text + length, MESSAGE, sizeof MESSAGE - 1);
            length += size;
            if (chunked)
                length += snprintf(text + length, 64, "\r\n0\r\n\r\n%s", "");
            int client = client_connect(&house);
            client_send(&house, client, text, (size_t)length);
            char *answer = client_answer(&house, client, false);
            assert_int_equal(answer_status(answer), over ? 413 : 201);
            free(answer);
            close(client);
        }
    }
    free(text);
}

/* Java asks for it on a plain connection. */
static void test_h2c_is_ignored(void **state)
{
    (void)state;
    int client = client_connect(&house);
    for (int i = 0; i < 2; i++) {
        char *answer = client_exchange(&house, client,
                                       "GET /livez HTTP/1.1\r\nHost: h\r\nUpgrade: h2c\r\n"
                                       "Connection: Upgrade, HTTP2-Settings\r\n"
                                       "HTTP2-Settings: AAMAAABk\r\n\r\n");
        assert_int_equal(answer_status(answer), 200);
        free(answer);
    }
    close(client);
    expect_status("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400);
}

static void test_blanks(void **state)
{
    (void)state;
    int client = client_connect(&house);
    char *answer = client_exchange(
        &house, client, "GET /livez HTTP/1.1\r\nHost: h\r\nx-request-id: r-9 \t\r\n\r\n");
    assert_non_null(strcasestr(answer, "\r\nx-request-id: r-9\r\n"));
    free(answer);
    close(client);
}

static void test_host(void **state)
{
    (void)state;
    expect_status("GET /api/topics HTTP/1.1\r\n\r\n", 400);
    expect_status("GET /api/topics HTTP/1.0\r\n\r\n", 200);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_house, close_house)

int main(void)
{
    logger_setup(LOGGER_ERROR, LOGGER_TEXT);
    const struct CMUnitTest tests[] = {
        TEST(test_chunk_sizes),    TEST(test_doubts), TEST(test_habits_of_clients),
        TEST(test_largest_body),   TEST(test_blanks), TEST(test_host),
        TEST(test_h2c_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
