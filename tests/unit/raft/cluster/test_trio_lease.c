/* The law of the stored lease, which sender threads read: whenever a message of Raft leaves a member,
 * the stored value is at most the member's real lease. Otherwise a vote or a transfer could elect
 * another leader while those threads still send. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"
#include "raft/cluster/cluster_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct trio trio;
static uint32_t breaches;
static uint32_t leases_seen;
static bool is_checking;
static bool ignores_ends; /* The mutant: a leader stores only extensions of its lease. */

uint64_t __real_replica_lease_until_ms(const struct replica *replica, uint64_t now_ms);
uint64_t __wrap_replica_lease_until_ms(const struct replica *replica, uint64_t now_ms)
{
    static uint64_t last_ms;
    uint64_t until_ms = __real_replica_lease_until_ms(replica, now_ms);
    if (until_ms != 0)
        last_ms = until_ms;
    return ignores_ends && !is_checking ? last_ms : until_ms;
}

void __real_members_send(struct cluster *cluster, struct replica_effect *effect);
void __wrap_members_send(struct cluster *cluster, struct replica_effect *effect)
{
    uint64_t stored_ms = *cluster->options.lease_until_ms;
    is_checking = true;
    breaches += stored_ms > cluster_lease_until_ms(cluster);
    is_checking = false;
    leases_seen += stored_ms != 0;
    __real_members_send(cluster, effect);
}

static int begin(void **state)
{
    (void)state;
    breaches = leases_seen = 0;
    ignores_ends = false;
    trio_init(&trio);
    trio_open_all(&trio);
    return 0;
}

static int end(void **state)
{
    (void)state;
    trio_close(&trio);
    return 0;
}

static bool has_stored_lease(struct trio *three)
{
    const struct trio_member *leader = trio_leader(three);
    return leader != NULL && leader->lease_until_ms > clock_ms();
}

static bool is_transferred;

static void on_transferred(void *context, const struct error *error)
{
    (void)context;
    (void)error;
    is_transferred = true;
}

static bool has_transfer_ended(struct trio *three)
{
    (void)three;
    return is_transferred;
}

static void transfer(void)
{
    trio_submit(&trio, 5, 100);
    trio_run_until(&trio, has_stored_lease, "a lease");
    is_transferred = false;
    assert_int_equal(cluster_transfer(trio_leader(&trio)->cluster, 0, on_transferred, NULL), 0);
    trio_run_until(&trio, has_transfer_ended, "the end of a transfer");
}

static void test_the_stored_lease_never_exceeds_the_real_one(void **state)
{
    (void)state;
    for (int round = 0; round < 2; round++) {
        transfer();
        trio_run_until(&trio, has_stored_lease, "a lease");
        const struct trio_member *old = trio_leader(&trio);
        trio_stop(&trio, old->number);
        assert_int_equal(old->lease_until_ms, 0);
        trio_submit(&trio, 5, 100);
        trio_open(&trio, old->number);
        trio_agree(&trio);
    }
    assert_true(leases_seen > 0);
    assert_int_equal(breaches, 0);
}

static void test_a_lease_that_outlives_a_transfer_breaks_the_law(void **state)
{
    (void)state;
    ignores_ends = true;
    for (int round = 0; round < 3 && breaches == 0; round++)
        transfer();
    assert_true(breaches > 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_the_stored_lease_never_exceeds_the_real_one),
        TEST(test_a_lease_that_outlives_a_transfer_breaks_the_law),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
