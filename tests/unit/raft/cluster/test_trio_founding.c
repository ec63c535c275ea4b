/* Three members on real sockets and threads: they found a cluster together.
 * Finds a cluster that is bootstrapped twice, and a member that votes after losing its volume. */
#include "tests/unit/raft/trio.h"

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

static void test_all_hand_over_the_same(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 300, 500);
    trio_submit(&trio, 5, 700 * 1024);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    for (unsigned i = 0; i < TRIO; i++) {
        struct cluster_status status = cluster_status(trio.members[i].cluster);
        assert_int_equal(status.leader_id, leader->number + 1);
        assert_int_equal(status.term, leader->leading_term);
        assert_int_equal(status.state, MEMBER_ACTIVE);
    }
}

/* Two of three are a majority, but nothing begins without the third. */
static void test_nothing_begins_before_all_are_there(void **state)
{
    (void)state;
    trio_open(&trio, 0);
    trio_open(&trio, 2);
    trio_run_for(&trio, 1500);
    assert_int_equal(cluster_status(trio.members[0].cluster).state, MEMBER_BOOTSTRAPPING);
    assert_int_equal(cluster_status(trio.members[2].cluster).state, MEMBER_BOOTSTRAPPING);
    /* Who waits may go and come. */
    trio_stop(&trio, 2);
    trio_open(&trio, 2);
    trio_open(&trio, 1);
    trio_submit(&trio, 3, 100);
    trio_agree(&trio);
}

/* A member whose volume was lost does not vote again under its old id. */
static void test_a_lost_volume_does_not_come_back(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 3, 100);
    trio_agree(&trio);
    unsigned lost = trio_next(trio_leader(&trio)->number);
    trio_stop(&trio, lost);
    trio_wipe(&trio, lost);
    trio_open(&trio, lost);
    trio_submit(&trio, 3, 100);
    trio_run_for(&trio, 1500);
    assert_int_equal(cluster_status(trio.members[lost].cluster).state, MEMBER_JOINING);
    assert_int_equal(trio.members[lost].entries, 0);
}

/* What a copy of the state must not take the place of. */
static void test_a_log_knows_what_it_has_passed(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 3, 100);
    trio_agree(&trio);
    const struct cluster *cluster = trio.members[0].cluster;
    struct cluster_status status = cluster_status(cluster);
    assert_true(cluster_has_entry(cluster, status.commit_index, 1000));
    assert_true(cluster_has_entry(cluster, status.last_index, status.term));
    assert_false(cluster_has_entry(cluster, status.last_index + 1, 1000));
}

/* At whatever moment one goes down, it comes back into the same cluster. */
static void test_founding_may_be_interrupted(void **state)
{
    (void)state;
    trio_open_all(&trio);
    for (unsigned round = 0; round < 24; round++) {
        for (unsigned turn = 0; turn < 3 + round % 5; turn++)
            uv_run(&trio.loop, UV_RUN_ONCE);
        trio_stop(&trio, round % TRIO);
        trio_open(&trio, round % TRIO);
    }
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
}

static void expect_refusal(const struct cluster_options *options, const char *words)
{
    struct cluster *cluster = NULL;
    struct error error = {0};
    const struct cluster_callbacks none = {.context = NULL};
    assert_int_equal(cluster_open(&trio.loop, options, &none, &cluster, &error), ERR_INVALID);
    if (strstr(error.text, words) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", error.text, words);
}

static void test_senseless_first_members_are_refused(void **state)
{
    (void)state;
    struct cluster_address twice[2] = {{1, "127.0.0.1:1"}, {1, "127.0.0.1:2"}};
    struct cluster_address same[2] = {{1, "127.0.0.1:1"}, {2, "127.0.0.1:1"}};
    struct cluster_address bad[2] = {{1, "127.0.0.1:1"}, {2, "nowhere"}};
    struct cluster_options options = trio.options;
    options.directory = trio.members[0].directory;
    options.node_id = 1;
    options.address = options.listen = trio.members[0].address;
    options.members = twice;
    options.members_count = 2;
    expect_refusal(&options, "twice among the initial members");
    options.members = same;
    expect_refusal(&options, "twice among the initial members");
    options.members = bad;
    expect_refusal(&options, "nowhere");
    options.members = trio.addresses;
    options.listen = NULL;
    expect_refusal(&options, "need a listening address");
    /* Off loopback members must have a secret. */
    options.listen = "0.0.0.0:0";
    options.secret = slice_of(NULL, 0);
    expect_refusal(&options, "secret");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_all_hand_over_the_same),           TEST(test_nothing_begins_before_all_are_there),
        TEST(test_a_lost_volume_does_not_come_back), TEST(test_a_log_knows_what_it_has_passed),
        TEST(test_founding_may_be_interrupted),      TEST(test_senseless_first_members_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
