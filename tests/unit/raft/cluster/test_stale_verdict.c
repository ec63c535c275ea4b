/* A leader that stood still is asked by a member which has joined meanwhile.
 * Finds a leader that tells this member that it was removed. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"
#include "raft/cluster/cluster_internal.h"
#include "raft/core/replica_core.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static bool cut_a;
static unsigned a;

void __real_replica_receive(struct replica *, uint64_t, uint64_t, const struct raft_message *,
                            const struct frame_stamp *, struct entry *);
void __wrap_replica_receive(struct replica *replica, uint64_t now_ms, uint64_t from,
                            const struct raft_message *message, const struct frame_stamp *stamp,
                            struct entry *entries);
void __wrap_replica_receive(struct replica *replica, uint64_t now_ms, uint64_t from,
                            const struct raft_message *message, const struct frame_stamp *stamp,
                            struct entry *entries)
{
    if (!cut_a || ((from & 0xffff) != a + 1 && (replica->options.id & 0xffff) != a + 1)) {
        __real_replica_receive(replica, now_ms, from, message, stamp, entries);
        return;
    }
    for (unsigned i = 0;
         message->type == RAFT_APPEND_ENTRIES && i < message->append_entries.n_entries; i++)
        entry_unref(&entries[i]);
}

static struct trio trio;
static struct join_client client;
static struct join_request request;
static struct join_answer said;
static _Atomic bool over;

static void *visit(void *argument)
{
    struct wire wire = {0};
    struct error error = {0};
    (void)argument;
    int rc = join_ask(&client, trio.members[a].address, &request, &wire, &said, &error);
    assert_int_equal(rc, 0);
    over = true;
    return NULL;
}

static void on_snapshot_requested(void *context, uint32_t node_id, struct wire *wire)
{
    (void)context;
    (void)node_id;
    wire_close(wire);
}

static struct trio_member *another(void)
{
    for (unsigned i = 0; i < TRIO; i++)
        if (i != a && trio.members[i].leading_term != 0)
            return &trio.members[i];
    return NULL;
}
static bool another_leads(struct trio *t)
{
    (void)t;
    return another() != NULL;
}

static const struct replica_newcomer fourth = {
    .id = (uint64_t)7 << 16 | 4, .address = "127.0.0.1:9", .empty = true};

static bool is_taken_in(struct trio *t)
{
    struct error error = {0};
    (void)t;
    struct replica *replica = another()->cluster->replica;
    int rc = replica_admit(replica, clock_ms(), &fourth, &error);
    cluster_perform(another()->cluster);
    return rc == 0;
}

static void test_it_does_not_evict_it(void **state)
{
    (void)state;
    pthread_t thread;
    trio_init(&trio);
    trio_open_all(&trio);
    trio_submit(&trio, 5, 1000);
    trio_agree(&trio);
    a = trio_leader(&trio)->number;
    struct cluster *old = trio.members[a].cluster;
    old->callbacks.snapshot_requested = on_snapshot_requested;
    /* Its machine stands still. */
    cut_a = true;
    uv_timer_stop(&old->timer);
    trio_run_until(&trio, another_leads, "another leads");
    replica_allow_changes(another()->cluster->replica, true);
    trio_run_until(&trio, is_taken_in, "node 4 is a member");
    /* It wakes up; node 4 has no leader at that moment, and asks at all members. */
    uv_timer_start(&old->timer, cluster_on_timer, 0, 0);
    uv_run(&trio.loop, UV_RUN_NOWAIT);
    cluster_join_client(another()->cluster, &client);
    request = (struct join_request){.type = JOIN_ADMIT,
                                    .raft_id = fourth.id,
                                    .empty = false,
                                    .last_index = 9,
                                    .address = "127.0.0.1:9"};
    assert_int_equal(pthread_create(&thread, NULL, visit, NULL), 0);
    while (!over)
        uv_run(&trio.loop, UV_RUN_NOWAIT);
    pthread_join(thread, NULL);
    trio_close(&trio);
    assert_int_not_equal(said.verdict, JOIN_REMOVED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_it_does_not_evict_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
