/* Three members on real sockets and threads: they ask and answer each other. */
#include "tests/unit/raft/trio.h"

#include "raft/cluster/cluster_internal.h"
#include "raft/net/transport_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct trio trio;

static int begin(void **state)
{
    (void)state;
    trio_init(&trio);
    return 0;
}

static int end(void **state)
{
    (void)state;
    trio_close(&trio);
    return 0;
}

struct answer {
    unsigned count;
    int rc;
    size_t length;
    char start[12];
};

static void on_answered(void *context, int rc, const struct cluster_answer *answer)
{
    struct answer *noted = context;
    noted->count++;
    noted->rc = rc;
    if (answer == NULL)
        return;
    noted->length = answer->body.length;
    memcpy(noted->start, answer->body.data, sizeof noted->start - 1);
}

static int ask(unsigned from, uint32_t node, size_t length, uint32_t timeout_ms,
               struct answer *answer)
{
    struct buffer *body = buffer_new(length);
    assert_non_null(body);
    *answer = (struct answer){.rc = 1};
    body->length = length;
    memset(body->data, 'q', length);
    int rc =
        cluster_request(trio.members[from].cluster, node, body, timeout_ms, on_answered, answer);
    assert_int_equal(answer->count, 0); /* Never before the call returns. */
    buffer_unref(body);
    return rc;
}

static struct answer answers[3];

static bool are_answered(struct trio *three)
{
    (void)three;
    return answers[0].count > 0 && answers[1].count > 0;
}

static bool is_requested(struct trio *three)
{
    return three->members[1].requests > 0;
}

static void test_requests_are_answered(void **state)
{
    (void)state;
    /* All three copy the large body on one loop, which can outlast the default. */
    trio.options.election_timeout_ms = 3000;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    assert_int_equal(ask(0, 2, 100, 20000, &answers[0]), 0);
    assert_int_equal(ask(2, 1, 40 * 1024 * 1024, 20000, &answers[1]), 0);
    trio_run_until(&trio, are_answered, "two answers");
    assert_int_equal(answers[0].rc, 0);
    assert_int_equal(answers[0].length, 104);
    assert_string_equal(answers[0].start, "re: qqqqqqq");
    assert_int_equal(answers[1].rc, 0);
    assert_int_equal(answers[1].length, 40 * 1024 * 1024 + 4);
    /* A large body has not cost the leader its office. */
    assert_int_equal(trio_leader(&trio)->leadings, 1);
    assert_int_equal(ask(0, 9, 100, 1000, &answers[0]), ERR_UNAVAILABLE);
    assert_int_equal(ask(0, 2, 50 * 1024 * 1024, 1000, &answers[0]), ERR_TOO_LARGE);
}

/* No answer in time, or none ever since the other one is gone. */
static void test_requests_without_answer_are_unknown(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    trio.members[1].keeps_requests = true;
    trio.members[1].requests = 0;
    assert_int_equal(ask(0, 2, 100, 50, &answers[0]), 0);
    assert_int_equal(ask(0, 2, 100, 60000, &answers[1]), 0);
    trio_run_until(&trio, is_requested, "a request");
    trio_run_for(&trio, 200);
    assert_int_equal(answers[0].count, 1);
    assert_int_equal(answers[0].rc, ERR_UNKNOWN_OUTCOME);
    assert_int_equal(answers[1].count, 0);
    trio_stop(&trio, 1);
    trio_run_until(&trio, are_answered, "the end of a request");
    assert_int_equal(answers[1].rc, ERR_UNKNOWN_OUTCOME);
    assert_int_equal(answers[0].count, 1);
    assert_int_equal(ask(0, 2, 100, 1000, &answers[0]), ERR_UNAVAILABLE);
    /* What still waits at the end hears of it. */
    trio.members[2].keeps_requests = true;
    assert_int_equal(ask(0, 3, 100, 60000, &answers[0]), 0);
    trio_stop(&trio, 0);
    assert_int_equal(answers[0].count, 1);
    assert_int_equal(answers[0].rc, ERR_UNKNOWN_OUTCOME);
}

static struct cluster_caller asker_of(unsigned asked, struct answer *answer)
{
    trio.members[asked].requests = 0;
    assert_int_equal(ask(0, asked + 1, 100, 60000, answer), 0);
    trio_run_until(&trio, is_requested, "a request");
    return trio.members[asked].caller;
}

/* Large answers wait for one another. Where more waits for a member than may, or an answer is
 * larger than any may be, whoever asked hears of that, and does not wait until its time is over. */
static void test_answers_that_do_not_fit_are_unknown(void **state)
{
    enum { FIT = BOUND_ANSWERS_QUEUE_BYTES / BOUND_CALL_BYTES };
    struct answer fitting[FIT];
    struct cluster_caller askers[FIT];
    (void)state;
    trio.options.election_timeout_ms = 3000;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    trio.members[1].keeps_requests = true;
    const struct cluster_caller too_large = asker_of(1, &answers[0]);
    const struct cluster_caller too_many = asker_of(1, &answers[1]);
    for (unsigned i = 0; i < FIT; i++)
        askers[i] = asker_of(1, &fitting[i]);
    struct buffer *body = buffer_new(BOUND_CALL_BYTES + 1);
    assert_non_null(body);
    memset(body->data, 'a', body->capacity);
    body->length = body->capacity;
    struct cluster *asked = trio.members[1].cluster;
    assert_int_equal(cluster_answer(asked, &too_large, body), ERR_TOO_LARGE);
    body->length = BOUND_CALL_BYTES;
    for (unsigned i = 0; i < FIT; i++)
        assert_int_equal(cluster_answer(asked, &askers[i], body), 0);
    assert_int_equal(cluster_answer(asked, &too_many, body), ERR_BUSY);
    buffer_unref(body);
    trio_run_until(&trio, are_answered, "the end of two requests");
    assert_int_equal(answers[0].rc, ERR_UNKNOWN_OUTCOME);
    assert_int_equal(answers[1].rc, ERR_UNKNOWN_OUTCOME);
    for (unsigned i = 0; i < FIT; i++) {
        assert_int_equal(fitting[i].rc, 0);
        assert_int_equal(fitting[i].length, BOUND_CALL_BYTES);
    }
}

static bool is_back(struct trio *three)
{
    const struct cluster *first = three->members[0].cluster;
    const struct cluster *second = three->members[1].cluster;
    return transport_connected(first->transport, 2, CHANNEL_CALLS) &&
           transport_connected(second->transport, 1, CHANNEL_CALLS);
}

/* Whoever was asked does not know that the asker has ended and come back: what it answers then must
 * not be taken for the answer to something else. */
static void test_an_answer_to_an_earlier_run_is_nobodys(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    trio.members[1].keeps_requests = true;
    const struct cluster_caller before = asker_of(1, &answers[0]);
    trio_stop(&trio, 0);
    assert_int_equal(answers[0].rc, ERR_UNKNOWN_OUTCOME);
    trio_open(&trio, 0);
    trio_run_until(&trio, is_back, "connections again");
    (void)asker_of(1, &answers[1]);
    struct buffer *body = entry_copy(slice_text("an answer to another"));
    assert_int_equal(cluster_answer(trio.members[1].cluster, &before, body), 0);
    buffer_unref(body);
    trio_run_for(&trio, 200);
    assert_int_equal(answers[1].count, 0);
}

static bool is_answered(struct trio *three)
{
    (void)three;
    return answers[0].count > 0;
}

/* The line for answers has broken, the one for requests has not: whoever asked hears, when there is
 * a line again, that the answer was lost. */
static void test_answers_that_are_lost_are_unknown(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    trio.members[1].keeps_requests = true;
    const struct cluster_caller caller = asker_of(1, &answers[0]);
    (void)asker_of(1, &answers[1]);
    struct cluster *asked = trio.members[1].cluster;
    struct buffer *body = entry_copy(slice_text("an answer to that"));
    for (unsigned i = 0; i < asked->transport->peers_count; i++)
        channel_restart(&asked->transport->peers[i]->channels[CHANNEL_CALLS]);
    assert_int_equal(cluster_answer(asked, &caller, body), ERR_UNAVAILABLE);
    trio_run_until(&trio, is_answered, "the end of a request");
    assert_int_equal(answers[0].rc, ERR_UNKNOWN_OUTCOME);
    /* The other one is still being served. */
    assert_int_equal(answers[1].count, 0);
    assert_int_equal(cluster_answer(asked, &trio.members[1].caller, body), 0);
    buffer_unref(body);
    trio_run_until(&trio, are_answered, "an answer");
    assert_int_equal(answers[1].rc, 0);
}

/* Followers have nothing to say to each other, and live. */
static void test_a_quiet_member_is_not_silent(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 1, 100);
    trio_agree(&trio);
    unsigned caller = trio_next(trio_leader(&trio)->number);
    unsigned asked = trio_next(caller);
    trio.members[asked].keeps_requests = true;
    assert_int_equal(ask(caller, asked + 1, 100, 60000, &answers[0]), 0);
    trio_run_for(&trio, 2 * (uint64_t)trio.options.election_timeout_ms + 4000);
    assert_int_equal(answers[0].count, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_requests_are_answered),
        TEST(test_requests_without_answer_are_unknown),
        TEST(test_answers_that_do_not_fit_are_unknown),
        TEST(test_an_answer_to_an_earlier_run_is_nobodys),
        TEST(test_answers_that_are_lost_are_unknown),
        TEST(test_a_quiet_member_is_not_silent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
