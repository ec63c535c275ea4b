/* Three members on real sockets and threads: one of them stands still. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"
#include "base/logger.h"
#include "raft/cluster/cluster_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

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

/* The process stood still with a write under way: when it wakes up, its timer may come before the
 * news that the write has long ended. */
static void test_a_leader_that_stood_still_does_not_blame_its_disk(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    uint64_t long_ago = clock_ms() - 60000;
    leader->cluster->appends.pending++;
    leader->cluster->appends.since_ms = long_ago;
    leader->cluster->appends.checked_ms = long_ago + 10;
    transfer_run(leader->cluster);
    assert_int_equal(leader->failed, 0);
    assert_false(leader->cluster->transfer.active);
    leader->cluster->appends.pending--;
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
}

static int answer_code;

static void on_no_answer(void *context, int rc, const struct cluster_answer *answer)
{
    (void)context;
    assert_null(answer);
    answer_code = rc;
}

/* Its connections stay, and it says nothing more: as long as that has lasted for one look alone, it
 * is this node that may have stood still. */
static void test_who_asks_a_member_that_stands_still_is_told(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    struct trio_member *caller = &trio.members[trio_next(leader->number)];
    struct member *asked = members_find(caller->cluster, leader->number + 1);
    struct buffer *body = buffer_new(1);
    body->length = 1;
    leader->keeps_requests = true;
    answer_code = 1;
    assert_int_equal(
        cluster_request(caller->cluster, leader->number + 1, body, 60000, on_no_answer, NULL), 0);
    buffer_unref(body);
    uint64_t now = clock_ms();
    asked->contact_ms = now - 60000;
    caller->cluster->silence_checked_ms = now - 1000;
    calls_expire(caller->cluster, now);
    assert_int_equal(answer_code, 1);
    calls_expire(caller->cluster, now + 1);
    assert_int_equal(answer_code, 1);
    caller->cluster->silence_checked_ms -= 1000;
    calls_expire(caller->cluster, now + 2);
    assert_int_equal(answer_code, ERR_UNKNOWN_OUTCOME);
}

static void stand_still(void *context, int rc, const struct cluster_answer *answer)
{
    (void)context, (void)rc, (void)answer;
    uv_sleep((unsigned)trio.options.election_timeout_ms);
}

/* Returns a follower, which has just asked the leader something and gets no answer. */
static struct cluster *follower_that_asks(cluster_answered done)
{
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    struct cluster *follower = trio.members[trio_next(leader->number)].cluster;
    struct buffer *body = buffer_new(1);
    body->length = 1;
    leader->keeps_requests = true;
    assert_int_equal(cluster_request(follower, leader->number + 1, body, 1, done, NULL), 0);
    buffer_unref(body);
    return follower;
}

static void test_a_pause_inside_the_timer_is_logged(void **state)
{
    (void)state;
    struct cluster *follower = follower_that_asks(stand_still);
    uint64_t warnings = logger_figures().lines[LOGGER_WARN];
    uv_sleep(2);
    cluster_on_timer(&follower->timer);
    assert_true(logger_figures().lines[LOGGER_WARN] > warnings);
}

static void test_a_pause_is_logged_though_the_timer_is_moved_first(void **state)
{
    (void)state;
    struct cluster *follower = follower_that_asks(on_no_answer);
    uint64_t warnings = logger_figures().lines[LOGGER_WARN];
    uv_sleep(3 * (unsigned)trio.options.election_timeout_ms);
    cluster_pump(follower);
    cluster_on_timer(&follower->timer);
    assert_true(logger_figures().lines[LOGGER_WARN] > warnings);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_a_leader_that_stood_still_does_not_blame_its_disk),
        TEST(test_who_asks_a_member_that_stands_still_is_told),
        TEST(test_a_pause_inside_the_timer_is_logged),
        TEST(test_a_pause_is_logged_though_the_timer_is_moved_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
