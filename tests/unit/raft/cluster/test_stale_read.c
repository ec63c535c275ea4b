/* What a leader has read back for a member, while its log becomes another one.
 * Finds a leader that sends old entries after the log has replaced them. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"
#include "raft/cluster/cluster_internal.h"
#include "raft/core/replica_core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* What Raft's messages get through between two members; the connections stay. */
enum pass { ALL, NONE, VOTES, NO_ENTRIES };
static enum pass pass[4][4];

void __real_replica_receive(struct replica *, uint64_t, uint64_t, const struct raft_message *,
                            const struct frame_stamp *, struct entry *);
void __wrap_replica_receive(struct replica *replica, uint64_t now_ms, uint64_t from,
                            const struct raft_message *message, const struct frame_stamp *stamp,
                            struct entry *entries);
void __wrap_replica_receive(struct replica *replica, uint64_t now_ms, uint64_t from,
                            const struct raft_message *message, const struct frame_stamp *stamp,
                            struct entry *entries)
{
    enum pass how = pass[from & 0xffff][replica->options.id & 0xffff];
    bool votes = message->type == RAFT_REQUEST_VOTE || message->type == RAFT_REQUEST_VOTE_RESULT;
    unsigned count = message->type == RAFT_APPEND_ENTRIES ? message->append_entries.n_entries : 0;
    if (how == ALL || (how == VOTES && votes) || (how == NO_ENTRIES && count == 0)) {
        __real_replica_receive(replica, now_ms, from, message, stamp, entries);
        return;
    }
    for (unsigned i = 0; i < count; i++)
        entry_unref(&entries[i]);
}

static struct trio trio;
static unsigned a; /* Numbers of the members. */
static unsigned b;
static unsigned c;

static void between(unsigned one, unsigned other, enum pass how)
{
    pass[one + 1][other + 1] = pass[other + 1][one + 1] = how;
}

static struct replica_status status_of(unsigned number)
{
    return replica_status(trio.members[number].cluster->replica);
}

static struct member *its_member(unsigned number, unsigned other)
{
    return members_find(trio.members[number].cluster, other + 1);
}

static bool a_leads_no_more(struct trio *t)
{
    (void)t;
    return status_of(a).state != RAFT_LEADER;
}
static uint64_t x_index;
static bool a_is_elected(struct trio *t)
{
    (void)t;
    return status_of(a).state == RAFT_LEADER && status_of(a).persisted_index > x_index &&
           positions_last(log_positions(trio.members[a].cluster->log)) > x_index;
}
static bool a_has_read(struct trio *t)
{
    (void)t;
    return its_member(a, c)->sender.fetched != NULL && its_member(a, c)->sender.sends_count == 0;
}
static bool b_is_elected(struct trio *t)
{
    (void)t;
    return status_of(b).state == RAFT_LEADER;
}

static void test_what_was_read_in_an_earlier_leadership(void **state)
{
    (void)state;
    trio_init(&trio);
    trio.options.tail_bytes = 64 * 1024;
    trio_open_all(&trio);
    trio_submit(&trio, 5, 1000);
    trio_agree(&trio);
    a = trio_leader(&trio)->number;
    b = (a + 1) % 3;
    c = (a + 2) % 3;
    trio_stop(&trio, c);
    trio_submit(&trio, 300, 1000);
    /* A sends what nobody gets. */
    between(a, b, NONE);
    struct buffer *entry = buffer_new(1000);
    memset(entry->data, 'X', 1000);
    entry->length = 1000;
    while (!cluster_can_submit(trio.members[a].cluster))
        uv_run(&trio.loop, UV_RUN_ONCE);
    assert_int_equal(cluster_submit(trio.members[a].cluster, entry, &x_index), 0);
    trio_run_until(&trio, a_leads_no_more, "A steps down");
    /* A is elected by C, and begins to bring it up to date. */
    between(b, c, NONE);
    between(a, c, VOTES);
    trio_open(&trio, c);
    trio_run_until(&trio, a_is_elected, "A is elected by C");
    between(a, c, ALL);
    trio_run_until(&trio, a_has_read, "A reads for C");
    between(a, c, NONE);
    assert_true(status_of(c).last_index < x_index);
    assert_true(status_of(a).commit_index < x_index);
    /* B is elected by C, which gets nothing of it; A follows. */
    between(b, c, NO_ENTRIES);
    trio_run_until(&trio, b_is_elected, "B is elected by C");
    between(a, b, ALL);
    trio_submit(&trio, 200, 1000);
    trio_run_for(&trio, 300);
    /* B goes; A leads again. */
    between(b, c, ALL);
    trio_stop(&trio, b);
    between(a, c, ALL);
    trio_submit(&trio, 1, 1000);
    trio_run_for(&trio, 1000);
    for (uint64_t i = 1; i <= trio.acknowledged; i++)
        if (trio.members[a].hashes[i] != trio.members[c].hashes[i])
            fail_msg("entry %u is another one on the third member", (unsigned)i);
    trio_close(&trio);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_was_read_in_an_earlier_leadership),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
