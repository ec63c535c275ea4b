/* Requests that wait for this node to catch up before it refuses them. */
#include "tests/unit/http/http_client.h"

#include "base/logger.h"
#include "http/server/server_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { BODY_MAX = 16 * 1024 * 1024 };

static const struct backend_caller admin = {
    .kind = CALLER_OF_FILE, .role = ROLE_ADMIN, .name = {(const uint8_t *)"app", 3}};

static const struct backend_caller anonymous = {
    .kind = CALLER_ANONYMOUS, .role = ROLE_ADMIN, .name = {(const uint8_t *)"any", 3}};

static void open_behind(struct house *house, uint32_t wait_ms)
{
    const struct http_options options = {.body_bytes_max = BODY_MAX,
                                         .message_bytes_max = BODY_MAX,
                                         .connections_max = 64,
                                         .leader_wait_ms = wait_ms};
    house_open(house, &options);
    house->fake.caller = &admin;
    house->fake.behind = true;
}

static int post(struct house *house, const char *path, const char *token, size_t body_bytes)
{
    static char body[BODY_MAX];
    char head[256];
    int client = client_connect(house);
    int length = snprintf(head, sizeof head,
                          "POST %s HTTP/1.1\r\nHost: h\r\n%s: Bearer %s\r\n"
                          "Content-Length: %zu\r\n\r\n",
                          path, token[0] != '\0' ? "Authorization" : "Other", token, body_bytes);
    assert_true(client_send(house, client, head, (size_t)length));
    assert_true(client_send(house, client, body, body_bytes));
    return client;
}

static void expect(struct house *house, int client, int status)
{
    char *answer = client_answer(house, client, false);
    assert_non_null(answer);
    assert_int_equal(answer_status(answer), status);
    free(answer);
    close(client);
}

static void wait_parked(struct house *house, uint32_t count)
{
    for (int turn = 0; turn < 4000 && house->server->park.catching_up_count != count; turn++)
        house_turn(house, 5);
    assert_int_equal(house->server->park.catching_up_count, count);
}

static void test_known_and_missing_tokens_do_not_wait(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60000);
    expect(&house, post(&house, "/api/publishers/7/resume", "", 0), 401);
    expect(&house, post(&house, "/api/publishers/7/resume", "good", 0), 200);
    house_close(&house, 0);
}

static void test_a_node_that_needs_a_person_lets_nothing_wait(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60000);
    house.fake.status.halted = "removed";
    expect(&house, post(&house, "/api/messages", "wrong", 1), 401);
    expect(&house, post(&house, "/in/new", "", 1), 503);
    house_close(&house, 0);
}

/* As when only the leader has a file of tokens. */
static void test_a_token_that_only_the_leader_asks_for_is_checked_again_once(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60000);
    house.fake.behind = false;
    house.fake.caller = &anonymous;
    house.fake.elsewhere = true;
    house.fake.revoked = true;
    expect(&house, post(&house, "/api/publishers/7/resume", "good", 0), 401);
    assert_string_equal(house.fake.log, "forward\nrecognize 0 0 any\nforward\nrecognize 0 0 any\n");
    house_close(&house, 0);
}

static void test_waiting_bodies_are_bounded_and_their_room_returns(void **state)
{
    enum { FITTING = BOUND_CATCHING_UP_BYTES / BODY_MAX };
    (void)state;
    struct house house;
    int clients[FITTING];
    open_behind(&house, 60000);
    for (int round = 0; round < 2; round++) {
        house.fake.behind = true;
        for (int i = 0; i < FITTING; i++)
            clients[i] = post(&house, "/in/new", "", BODY_MAX);
        wait_parked(&house, FITTING);
        expect(&house, post(&house, "/in/new", "", 1), 503);
        expect(&house, post(&house, "/api/messages", "wrong", 1), 401);
        house.fake.behind = false;
        for (int i = 0; i < FITTING; i++)
            expect(&house, clients[i], 404);
    }
    house_close(&house, 0);
}

static void test_a_leader_that_is_behind_takes_no_token_for_revoked(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60);
    house.fake.elsewhere = true;
    house.fake.revoked = true;
    expect(&house, post(&house, "/api/publishers/7/resume", "good", 0), 503);
    house.fake.behind = false;
    expect(&house, post(&house, "/api/publishers/7/resume", "good", 0), 401);
    house_close(&house, 0);
}

static void test_a_request_stops_waiting_when_its_client_leaves(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60000);
    int client = post(&house, "/in/new", "", 1);
    wait_parked(&house, 1);
    usleep(200 * 1000); /* A client that closes its side at once is still served. */
    close(client);
    wait_parked(&house, 0);
    house_close(&house, 0);
}

static void test_a_closing_server_answers_those_that_wait(void **state)
{
    (void)state;
    struct house house;
    open_behind(&house, 60000);
    int client = post(&house, "/in/new", "", 1);
    wait_parked(&house, 1);
    house_close(&house, 60000);
    open_behind(&house, 60000);
    expect(&house, client, 503);
    house_close(&house, 0);
}

int main(void)
{
    logger_setup(LOGGER_ERROR, LOGGER_TEXT);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_known_and_missing_tokens_do_not_wait),
        cmocka_unit_test(test_a_node_that_needs_a_person_lets_nothing_wait),
        cmocka_unit_test(test_a_token_that_only_the_leader_asks_for_is_checked_again_once),
        cmocka_unit_test(test_waiting_bodies_are_bounded_and_their_room_returns),
        cmocka_unit_test(test_a_leader_that_is_behind_takes_no_token_for_revoked),
        cmocka_unit_test(test_a_request_stops_waiting_when_its_client_leaves),
        cmocka_unit_test(test_a_closing_server_answers_those_that_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
