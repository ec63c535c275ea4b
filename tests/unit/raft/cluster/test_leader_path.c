/* Only a connection that closes while its leader is being heard hurries the election. One that has
 * timed out would cut a long election timeout short. */
#include "raft/cluster/cluster_internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { LEADER = 1, FOLLOWER = 2, NOW_MS = 100000 };

static enum replica_path paths[FOLLOWER + 1];

uint64_t __wrap_clock_ms(void)
{
    return NOW_MS;
}

uint32_t __wrap_cluster_leader_id(const struct cluster *cluster)
{
    (void)cluster;
    return LEADER;
}

bool __wrap_replica_watch_paths(struct replica *replica, uint64_t now_ms,
                                enum replica_path (*path_to)(void *, uint64_t), void *context)
{
    (void)replica;
    (void)now_ms;
    for (uint64_t id = LEADER; id <= FOLLOWER; id++)
        paths[id] = path_to(context, id);
    return false;
}

static void test_a_timed_out_connection_is_no_sign_of_the_leaders_death(void **state)
{
    static struct member leader = {.node_id = LEADER}, follower = {.node_id = FOLLOWER};
    static struct cluster cluster = {
        .members = {&leader, &follower}, .members_count = 2, .options.election_timeout_ms = 5000};
    (void)state;
    leader.contact_ms = NOW_MS - 500;
    members_watch_paths(&cluster);
    assert_int_equal(paths[LEADER], REPLICA_PATH_CLOSED);
    leader.contact_ms = NOW_MS - 3000;
    members_watch_paths(&cluster);
    assert_int_equal(paths[LEADER], REPLICA_PATH_ABSENT);
    assert_int_equal(paths[FOLLOWER], REPLICA_PATH_CLOSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_timed_out_connection_is_no_sign_of_the_leaders_death),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
