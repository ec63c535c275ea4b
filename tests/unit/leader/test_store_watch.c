/* How long the store may stall before another member takes over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/leader/store_watch.h"

int cluster_transfer_for_stall(struct cluster *cluster, uint32_t node_id, const struct stall *stall,
                               cluster_done done, void *context)
{
    (void)cluster;
    (void)node_id;
    (void)stall;
    (void)done;
    (void)context;
    return ERR_NOT_LEADER;
}

static uint64_t look_every_ms(uint32_t election_timeout_ms)
{
    struct store_watch watch = {.cluster = NULL};
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    store_watch_start(&watch, &loop, NULL, NULL, NULL, election_timeout_ms);
    uint64_t every_ms = uv_timer_get_repeat(&watch.timer);
    store_watch_close(&watch);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    return every_ms;
}

/* A commit takes as long as the disk needs, whatever members ask of their network. */
static void test_short_timeout_is_not_for_disks(void **state)
{
    (void)state;
    assert_true(look_every_ms(50) >= 500);
    assert_true(look_every_ms(1000) < 600);
    assert_true(look_every_ms(10000) >= 5000);
}

/* Nodes 2 and 3 vote, and 4 learns. */
unsigned cluster_members(const struct cluster *cluster, struct cluster_member *ret,
                         unsigned capacity)
{
    (void)cluster;
    (void)capacity;
    for (uint32_t i = 0; i < 3; i++)
        ret[i] = (struct cluster_member){
            .node_id = i + 2, .voter = i < 2, .state = CLUSTER_MEMBER_FOLLOWER};
    return 3;
}

static void test_the_successor_has_applied_more(void **state)
{
    static struct peers peers = {.count = 3};
    struct catalog *catalog = catalog_new();
    const struct store_watch watch = {.peers = &peers, .catalog = catalog};
    (void)state;
    catalog_set_applied_index(catalog, 10);
    for (uint32_t i = 0; i < 3; i++)
        peers.reports[i] =
            (struct peer_report){.node_id = i + 2, .applied_index = 9 + i, .received_ms = 1};
    assert_int_equal(store_watch_successor(&watch, 1), 0);
    peers.reports[0].applied_index = 11;
    assert_int_equal(store_watch_successor(&watch, 1), 2);
    peers.reports[1].applied_index = 12;
    assert_int_equal(store_watch_successor(&watch, 1), 3);
    assert_int_equal(store_watch_successor(&watch, 2 + PEERS_FRESH_MS), 0);
    catalog_free(catalog);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short_timeout_is_not_for_disks),
        cmocka_unit_test(test_the_successor_has_applied_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
