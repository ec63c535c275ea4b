/* Three members on real sockets and threads: one is away, and catches up or is found too far behind. */
#include "tests/unit/raft/trio.h"

#include "raft/cluster/cluster_internal.h"
#include "raft/log/segment_file.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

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

static unsigned away_node;

static unsigned state_of(unsigned node_id)
{
    struct cluster_member members[TRIO];
    struct trio_member *leader = trio_leader(&trio);
    unsigned count = cluster_members(leader->cluster, members, TRIO);
    assert_int_equal(count, TRIO);
    for (unsigned i = 0; i < count; i++)
        if (members[i].node_id == node_id) {
            assert_true(members[i].voter);
            assert_string_equal(members[i].address, trio.members[node_id - 1].address);
            return members[i].state;
        }
    fail_msg("node %u is not among the members", node_id);
    return 0;
}

static bool is_unreachable(struct trio *three)
{
    (void)three;
    return state_of(away_node) == CLUSTER_MEMBER_UNREACHABLE;
}

static bool is_follower(struct trio *three)
{
    (void)three;
    return state_of(away_node) == CLUSTER_MEMBER_FOLLOWER;
}

static void test_the_leader_knows_its_members(void **state)
{
    (void)state;
    struct cluster_member members[TRIO];
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    away_node = trio_next(leader->number) + 1;
    assert_int_equal(state_of(leader->number + 1), CLUSTER_MEMBER_LEADER);
    trio_run_until(&trio, is_follower, "a follower");
    trio_stop(&trio, away_node - 1);
    trio_run_until(&trio, is_unreachable, "a member away");
    trio_submit(&trio, 10, 100);
    assert_int_equal(cluster_members(leader->cluster, members, TRIO), TRIO);
    for (unsigned i = 0; i < TRIO; i++)
        assert_true(members[i].lag >= (members[i].node_id == away_node ? 10 : 0));
    trio_open(&trio, away_node - 1);
    trio_run_until(&trio, is_follower, "a follower again");
}

/* Away for a while: what it lacks is still in memory, or read from disk. */
static void follow_after(unsigned count, size_t bytes)
{
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    unsigned away = trio_next(trio_leader(&trio)->number);
    trio_stop(&trio, away);
    trio_submit(&trio, count, bytes);
    trio_open(&trio, away);
    trio_agree(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
}

static void test_a_follower_catches_up_from_memory(void **state)
{
    (void)state;
    follow_after(200, 300);
}

static void test_a_follower_catches_up_from_disk(void **state)
{
    (void)state;
    trio.options.tail_bytes = 64 * 1024;
    follow_after(400, 20000);
}

/* What the core would have sent at once is more than is read at once. */
static void test_a_follower_catches_up_on_large_entries(void **state)
{
    (void)state;
    trio.options.tail_bytes = 64 * 1024;
    follow_after(24, 900 * 1024);
}

/* All stores have everything. */
static void save_stores(void)
{
    for (unsigned i = 0; i < TRIO; i++)
        if (trio.members[i].cluster != NULL)
            cluster_durable(trio.members[i].cluster, trio.members[i].last_index);
}

static bool is_too_far(struct trio *three)
{
    (void)three;
    return state_of(away_node) == CLUSTER_MEMBER_BEHIND;
}

static uint64_t first_index_of(const struct trio_member *member)
{
    return cluster_status(member->cluster).first_index;
}

/* The log is kept for an absent member, on all who may have to feed it; beyond the bound it is not,
 * and then it is said plainly that it must be rebuilt. */
static void test_the_log_is_kept_up_to_a_bound(void **state)
{
    (void)state;
    trio.options.segment_bytes = 64 * 1024;
    trio.options.kept_log_bytes = 1024 * 1024;
    trio.options.tail_bytes = 64 * 1024;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    unsigned away = trio_next(leader->number);
    away_node = away + 1;
    trio_stop(&trio, away);
    for (unsigned round = 0; round < 10; round++) {
        trio_submit(&trio, 5, 16000);
        save_stores();
    }
    trio_agree(&trio);
    assert_int_equal(first_index_of(leader), 1);
    trio_open(&trio, away);
    trio_agree(&trio);
    trio_stop(&trio, away);
    for (unsigned round = 0; round < 40; round++) {
        trio_submit(&trio, 5, 16000);
        save_stores();
    }
    assert_true(first_index_of(leader) > 20);
    assert_true(cluster_status(leader->cluster).log_bytes < 2 * 1024 * 1024);
    uint64_t term = leader->leading_term;
    trio.options.applied_index = trio.members[away].last_index;
    trio_open(&trio, away);
    trio_run_until(&trio, is_too_far, "a member that must be rebuilt");
    trio_submit(&trio, 5, 100);
    trio_run_for(&trio, 3 * (uint64_t)trio.options.election_timeout_ms);
    assert_int_equal(leader->leading_term, term);
    assert_int_equal(state_of(away_node), CLUSTER_MEMBER_BEHIND);
}

/* Small entries are many before they take much of the disk, and each takes memory. */
static void test_the_log_is_kept_for_so_many_entries(void **state)
{
    (void)state;
    trio.options.segment_bytes = 64 * 1024;
    trio.options.kept_log_entries = 100;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    trio_stop(&trio, trio_next(leader->number));
    for (unsigned round = 0; round < 40; round++) {
        trio_submit(&trio, 20, 800);
        save_stores();
    }
    trio_agree(&trio);
    assert_in_range(trio.acknowledged - first_index_of(leader), 100, 400);
}

/* In an entry that only the disk has. */
static void damage(const struct cluster *cluster, uint64_t index)
{
    static const uint8_t noise[64] = {1, 2, 3};
    char name[SEGMENT_NAME_SIZE];
    const struct position *at = positions_find(log_positions(cluster->log), index);
    segment_name(at->segment, name);
    int file = openat(cluster->dir.log_directory, name, O_WRONLY | O_CLOEXEC);
    assert_true(file >= 0);
    assert_int_equal(pwrite(file, noise, sizeof noise, (off_t)(at->offset + RECORD_HEADER + 5000)),
                     sizeof noise);
    close(file);
}

/* The store has what an old entry said: a member that lacks the entry gets a copy of that, and this
 * node goes on. */
static void test_an_unreadable_entry_costs_no_more_than_a_copy(void **state)
{
    (void)state;
    trio.options.tail_bytes = 64 * 1024;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    unsigned away = trio_next(leader->number);
    away_node = away + 1;
    trio_stop(&trio, away);
    trio_submit(&trio, 40, 16000);
    trio_agree(&trio);
    save_stores();
    for (unsigned i = 0; i < TRIO; i++)
        if (i != away)
            damage(trio.members[i].cluster, 20);
    trio_open(&trio, away);
    trio_run_until(&trio, is_too_far, "a member that gets a copy");
    trio_submit(&trio, 5, 100);
    trio_run_for(&trio, 2 * (uint64_t)trio.options.election_timeout_ms);
    assert_int_equal(state_of(away_node), CLUSTER_MEMBER_BEHIND);
    assert_true(trio.members[away].last_index < 20);
    struct join_request request;
    assert_true(cluster_join_request(trio.members[away].cluster, &request));
}

static bool have_short_logs(struct trio *three)
{
    for (unsigned i = 0; i < TRIO; i++)
        if (first_index_of(&three->members[i]) < 30)
            return false;
    return true;
}

/* Not only with the next entry: where the disk is full there is none before the log has given its
 * room back. */
static void test_the_log_is_let_go_when_a_member_has_caught_up(void **state)
{
    (void)state;
    trio.options.segment_bytes = 64 * 1024;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    unsigned away = trio_next(trio_leader(&trio)->number);
    trio_stop(&trio, away);
    trio_submit(&trio, 40, 16000);
    trio_agree(&trio);
    save_stores();
    assert_int_equal(first_index_of(trio_leader(&trio)), 1);
    trio_open(&trio, away);
    trio_agree(&trio);
    save_stores();
    trio_run_until(&trio, have_short_logs, "logs without what all have");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_the_leader_knows_its_members),
        TEST(test_a_follower_catches_up_from_memory),
        TEST(test_a_follower_catches_up_from_disk),
        TEST(test_a_follower_catches_up_on_large_entries),
        TEST(test_the_log_is_kept_up_to_a_bound),
        TEST(test_the_log_is_kept_for_so_many_entries),
        TEST(test_an_unreadable_entry_costs_no_more_than_a_copy),
        TEST(test_the_log_is_let_go_when_a_member_has_caught_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
