/* A joining node of the cluster port: a thread that waits for its answers, against the transport on
 * a loop. */
#include "tests/unit/raft/authority.h"

#include "raft/net/join.h"
#include "raft/net/transport.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { STATE_BYTES = 3 * 1024 * 1024 };

static struct house {
    uv_loop_t loop;
    uv_async_t left;
    struct transport *transport;
    enum join_verdict verdict;
    /* What the member has heard, and the joining node. */
    struct join_request heard;
    uint64_t from;
    bool heard_well;
    pthread_t giver;
    struct wire given;
    struct join_client client;
    struct join_request request;
    char address[32];
    struct join_answer answer;
    struct error error;
    int rc;
    size_t state_bytes;
} house;

static void *give_state(void *argument)
{
    uint8_t bytes[4096];
    (void)argument;
    memset(bytes, 'p', sizeof bytes);
    for (size_t done = 0; done < STATE_BYTES; done += sizeof bytes)
        if (wire_write(&house.given, slice_of(bytes, sizeof bytes), NULL) != 0)
            break;
    wire_close(&house.given);
    return NULL;
}

static void on_join_requested(void *context, uint64_t from, struct slice request, struct wire *wire)
{
    (void)context;
    house.from = from;
    house.heard_well = join_request_decode(request, &house.heard);
    assert_int_equal(join_reply(wire, house.verdict, "words", NULL), 0);
    if (house.verdict != JOIN_SNAPSHOT) {
        wire_close(wire);
        return;
    }
    house.given = *wire;
    assert_int_equal(pthread_create(&house.giver, NULL, give_state, NULL), 0);
}

static void on_received(void *context, uint64_t from, const struct frame *frame)
{
    (void)context;
    (void)from;
    (void)frame;
    fail_msg("a visitor's request came as a member's");
}

static void *visit(void *argument)
{
    struct wire wire = {0};
    uint8_t bytes[65536];
    size_t length = 1;
    (void)argument;
    house.rc =
        join_ask(&house.client, house.address, &house.request, &wire, &house.answer, &house.error);
    while (wire.file != 0 && length > 0 &&
           wire_read_some(&wire, bytes, sizeof bytes, &length, NULL) == 0)
        house.state_bytes += length;
    wire_close(&wire);
    uv_async_send(&house.left);
    return NULL;
}

static void on_left(uv_async_t *async)
{
    uv_close((uv_handle_t *)async, NULL);
    transport_close(house.transport, NULL, NULL);
}

/* Of the member and of the joining node, with whom the latter's certificate is for. */
static struct {
    enum secure_mode member;
    enum secure_mode client;
    const char *name;
} tls;

static struct ssl_ctx_st *issue(struct authority *authority, enum secure_mode mode,
                                const char *host)
{
    return mode == SECURE_OFF ? NULL : authority_issue(authority, host, 9);
}

#define SECRET "a secret of the cluster"

/* One join request, with the secrets that both sides have. */
static void play(enum join_verdict verdict, const char *secret, const char *known)
{
    struct authority *authority = authority_new();
    struct ssl_ctx_st *own = issue(authority, tls.member, "127.0.0.1");
    struct ssl_ctx_st *its = issue(authority, tls.client, tls.name);
    const struct transport_options options = {
        .listen = "127.0.0.1:0",
        .raft_id = 1 << 16 | 1,
        .secret = slice_text(secret),
        .level = 3,
        .tls = tls.member,
        .credentials = own,
    };
    const struct transport_callbacks callbacks = {.received = on_received,
                                                  .join_requested = on_join_requested};
    pthread_t thread;
    house = (struct house){.verdict = verdict};
    uv_loop_init(&house.loop);
    uv_async_init(&house.loop, &house.left, on_left);
    assert_int_equal(
        transport_open(&house.loop, &options, &callbacks, &house.transport, &house.error), 0);
    snprintf(house.address, sizeof house.address, "127.0.0.1:%u", transport_port(house.transport));
    house.client = (struct join_client){.level = 3, .tls = tls.client, .credentials = its};
    handshake_key_set(&house.client.key, slice_text(known));
    house.request = (struct join_request){.type = JOIN_ADMIT,
                                          .raft_id = 7 << 16 | 3,
                                          .empty = true,
                                          .last_index = 12,
                                          .address = "node3.example:4001"};
    assert_int_equal(pthread_create(&thread, NULL, visit, NULL), 0);
    uv_run(&house.loop, UV_RUN_DEFAULT);
    pthread_join(thread, NULL);
    if (house.giver != 0)
        pthread_join(house.giver, NULL);
    uv_loop_close(&house.loop);
    secure_unload(own);
    secure_unload(its);
    authority_free(authority);
}

static void test_a_request_is_answered_with_words(void **state)
{
    (void)state;
    play(JOIN_REFUSED, "a secret of the cluster", "a secret of the cluster");
    assert_int_equal(house.rc, 0);
    assert_int_equal(house.answer.verdict, JOIN_REFUSED);
    assert_string_equal(house.answer.text, "words");
    assert_true(house.heard_well);
    assert_int_equal(house.from, 7 << 16 | 3);
    assert_int_equal(house.heard.raft_id, 7 << 16 | 3);
    assert_int_equal(house.heard.last_index, 12);
    assert_true(house.heard.empty);
    assert_string_equal(house.heard.address, "node3.example:4001");
}

static void test_a_state_comes_behind_the_answer(void **state)
{
    (void)state;
    play(JOIN_SNAPSHOT, SECRET, SECRET);
    assert_int_equal(house.rc, 0);
    assert_int_equal(house.state_bytes, STATE_BYTES);
}

static void test_a_stranger_is_not_let_in(void **state)
{
    (void)state;
    play(JOIN_SNAPSHOT, "a secret of the cluster", "another secret, a guess");
    assert_int_not_equal(house.rc, 0);
    assert_int_equal(house.from, 0);
    assert_non_null(strstr(house.error.text, "secret"));
}

static void test_with_tls(void **state)
{
    static const enum secure_mode modes[][2] = {
        {SECURE_REQUIRE, SECURE_REQUIRE}, {SECURE_ALLOW, SECURE_PREFER},
        {SECURE_REQUIRE, SECURE_PREFER},  {SECURE_OFF, SECURE_PREFER},
        {SECURE_PREFER, SECURE_ALLOW},
    };
    (void)state;
    tls.name = "node3.example";
    for (unsigned i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        tls.member = modes[i][0];
        tls.client = modes[i][1];
        play(JOIN_SNAPSHOT, SECRET, SECRET);
        assert_int_equal(house.rc, 0);
        assert_int_equal(house.state_bytes, STATE_BYTES);
        assert_string_equal(house.heard.address, "node3.example:4001");
    }
    tls.member = tls.client = SECURE_OFF;
}

static void test_tls_that_does_not_fit(void **state)
{
    static const enum secure_mode modes[][2] = {{SECURE_REQUIRE, SECURE_ALLOW},
                                                {SECURE_OFF, SECURE_REQUIRE}};
    (void)state;
    tls.name = "node3.example";
    for (unsigned i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        tls.member = modes[i][0];
        tls.client = modes[i][1];
        play(JOIN_SNAPSHOT, SECRET, SECRET);
        assert_int_not_equal(house.rc, 0);
        assert_int_equal(house.from, 0);
    }
    /* It says that it is node3.example. */
    tls.member = tls.client = SECURE_REQUIRE;
    tls.name = "node4.example";
    play(JOIN_SNAPSHOT, SECRET, SECRET);
    assert_int_not_equal(house.rc, 0);
    assert_int_equal(house.from, 0);
    tls.member = tls.client = SECURE_OFF;
}

static void test_a_malformed_request_is_refused(void **state)
{
    struct encoder good = {0};
    struct join_request request = {
        .type = JOIN_ADMIT, .raft_id = 2, .address = "node2.example:4001"};
    struct join_request found;
    (void)state;
    join_request_encode(&good, &request);
    struct slice bytes = encoder_slice(&good);
    assert_true(join_request_decode(bytes, &found));
    for (size_t length = 0; length < bytes.length; length++)
        assert_false(join_request_decode(slice_of(bytes.data, length), &found));
    encoder_close(&good);
    snprintf(request.address, sizeof request.address, "no port");
    join_request_encode(&good, &request);
    assert_false(join_request_decode(encoder_slice(&good), &found));
    encoder_close(&good);
}

static void test_a_member_sees_that_a_visitor_has_gone(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    struct wire wire = {.file = ends[0] + 1};
    assert_true(wire_is_open(&wire));
    /* What it has said before is no sign that it is there. */
    assert_int_equal(write(ends[1], "x", 1), 1);
    assert_true(wire_is_open(&wire));
    close(ends[1]);
    assert_false(wire_is_open(&wire));
    wire_close(&wire);
}

/* Newer versions may add flags and fields, which this one ignores. */
static void test_golden_request(void **state)
{
    uint8_t golden[] = {1, 3, 3, 2, 0, 7, 0, 0, 0, 0,   0,   12,  0,   0,
                        0, 0, 0, 0, 0, 3, 0, 0, 0, 'a', ':', '1', 0xff};
    const struct join_request request = {.type = JOIN_PROBE,
                                         .raft_id = 7 << 16 | 2,
                                         .empty = true,
                                         .damaged = true,
                                         .last_index = 12,
                                         .address = "a:1"};
    struct encoder out = {0};
    struct join_request found;
    (void)state;
    join_request_encode(&out, &request);
    assert_int_equal(out.length, sizeof golden - 1);
    assert_memory_equal(out.data, golden, out.length);
    encoder_close(&out);
    golden[0] = 2;
    golden[2] = 0x82;
    assert_true(join_request_decode(slice_of(golden, sizeof golden), &found));
    assert_true(found.damaged && !found.empty);
    assert_string_equal(found.address, "a:1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_golden_request),
        cmocka_unit_test(test_a_member_sees_that_a_visitor_has_gone),
        cmocka_unit_test(test_a_request_is_answered_with_words),
        cmocka_unit_test(test_a_state_comes_behind_the_answer),
        cmocka_unit_test(test_a_stranger_is_not_let_in),
        cmocka_unit_test(test_with_tls),
        cmocka_unit_test(test_tls_that_does_not_fit),
        cmocka_unit_test(test_a_malformed_request_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
