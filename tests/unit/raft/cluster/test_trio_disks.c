/* Three members on real sockets and threads: the leader's disk stalls. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"
#include "raft/cluster/cluster_internal.h"
#include "raft/core/replica_core.h"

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

static bool has_lease(struct trio *three)
{
    struct trio_member *leader = trio_leader(three);
    return leader != NULL && cluster_lease_until_ms(leader->cluster) > clock_ms();
}

static const struct trio_member *stalled;

static bool another_leads_with_lease(struct trio *three)
{
    return has_lease(three) && trio_leader(three) != stalled;
}

/* As if a write had begun a while ago and did not end. */
static void test_a_leader_with_a_stalled_disk_gives_way(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    leader->cluster->appends.pending++;
    leader->cluster->appends.since_ms = clock_ms() - 2 * (uint64_t)trio.options.election_timeout_ms;
    stalled = leader;
    trio_run_until(&trio, another_leads_with_lease, "another leader");
    assert_int_equal(leader->failed, 0);
    leader->cluster->appends.pending--;
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
}

/* Elected, and then its disk hangs: its first entry is never durable there, so that it does not
 * lead, and nobody else does. */
static void test_a_disk_that_stalls_after_the_election_gives_way(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    leader->cluster->replica->barrier_index = UINT64_MAX;
    leader->cluster->appends.pending++;
    leader->cluster->appends.since_ms = clock_ms();
    stalled = leader;
    trio_run_until(&trio, another_leads_with_lease, "another leader");
    assert_int_equal(leader->failed, 0);
    leader->cluster->appends.pending--;
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
}

/* As if the disks of all had hung for some seconds: whoever ends then helps nobody. */
static void test_a_short_timeout_ends_no_leader_whose_disk_hangs(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    leader->cluster->appends.pending++;
    leader->cluster->options.election_timeout_ms = 500;
    leader->cluster->appends.checked_ms = clock_ms();
    leader->cluster->appends.since_ms = clock_ms() - 5000;
    transfer_run(leader->cluster);
    assert_int_equal(leader->failed, 0);
    leader->cluster->appends.since_ms = clock_ms() - 60000;
    leader->cluster->transfer.active = false;
    transfer_run(leader->cluster);
    assert_int_equal(leader->failed, 1);
    leader->failed = 0;
    leader->cluster->appends.pending--;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_a_leader_with_a_stalled_disk_gives_way),
        TEST(test_a_disk_that_stalls_after_the_election_gives_way),
        TEST(test_a_short_timeout_ends_no_leader_whose_disk_hangs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
