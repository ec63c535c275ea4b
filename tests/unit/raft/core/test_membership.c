/* Which change of the members comes next.
 * Finds a mistyped node id that evicts a member. */
#include "raft/core/membership.h"

#include "base/bounds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { ELECTION_MS = 1000, NOW_MS = 100000 };

#define LIFE(incarnation, node) ((uint64_t)(incarnation) << 16 | (node))

static struct replica_member members[BOUND_MEMBERS];
static struct membership known;
static struct membership_change change;
static struct error error;

/* Three voters; node 1 leads, all have just been heard. */
static int set_up(void **state)
{
    (void)state;
    static const char *const addresses[] = {"a:1", "b:1", "c:1"};
    for (unsigned i = 0; i < 3; i++)
        members[i] = (struct replica_member){.id = LIFE(1, i + 1),
                                             .address = addresses[i],
                                             .voter = true,
                                             .match_index = 5,
                                             .heard_ms = NOW_MS - 50};
    known = (struct membership){.members = members,
                                .count = 3,
                                .self = LIFE(1, 1),
                                .now_ms = NOW_MS,
                                .since_ms = NOW_MS / 2,
                                .election_timeout_ms = ELECTION_MS};
    error = (struct error){0};
    return 0;
}

static int admit(uint64_t id, const char *address, bool empty)
{
    const struct replica_newcomer newcomer = {.id = id, .address = address, .empty = empty};
    return membership_admit(&known, &newcomer, &change, &error);
}

static void assert_says(const char *words)
{
    if (strstr(error.text, words) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", error.text, words);
}

/* --- Who comes ---------------------------------------------------------- */

static void test_an_unknown_empty_node_learns(void **state)
{
    (void)state;
    assert_int_equal(admit(LIFE(77, 4), "d:1", true), 0);
    assert_int_equal(change.kind, MEMBERSHIP_ADD);
    assert_int_equal(change.id, LIFE(77, 4));
    assert_string_equal(change.address, "d:1");
    assert_int_equal(admit(LIFE(77, 4), "c:1", true), ERR_CONFLICT);
    assert_says("address of node 3");
    assert_int_equal(admit(LIFE(77, 4), "", true), ERR_INVALID);
    assert_int_equal(admit(4, "d:1", true), ERR_INVALID);
    known.count = BOUND_MEMBERS;
    for (unsigned i = 3; i < BOUND_MEMBERS; i++)
        members[i] = (struct replica_member){.id = LIFE(1, i + 1), .address = "z:1"};
    assert_int_equal(admit(LIFE(77, 40), "d:1", true), ERR_CONFLICT);
}

static void test_a_member_is_found_where_it_says(void **state)
{
    (void)state;
    assert_int_equal(admit(LIFE(1, 2), "b:1", false), 0);
    assert_int_equal(change.kind, MEMBERSHIP_KEEP);
    assert_int_equal(admit(LIFE(1, 2), "moved:1", false), 0);
    assert_int_equal(change.kind, MEMBERSHIP_MOVE);
    assert_string_equal(change.address, "moved:1");
    assert_int_equal(admit(LIFE(1, 2), "c:1", false), ERR_CONFLICT);
}

/* What is full and not by the configuration has no say, whatever it holds. */
static void test_a_removed_life_does_not_come_back(void **state)
{
    (void)state;
    assert_int_equal(admit(LIFE(9, 2), "b:1", false), ERR_NOT_FOUND);
    assert_int_equal(admit(LIFE(1, 8), "h:1", false), ERR_NOT_FOUND);
    /* Nor does one that has lost what it had, under the id of before. */
    assert_int_equal(admit(LIFE(1, 2), "b:1", true), ERR_NOT_FOUND);
    members[1].voter = false;
    assert_int_equal(admit(LIFE(1, 2), "b:1", true), ERR_NOT_FOUND);
    members[1].match_index = 0;
    assert_int_equal(admit(LIFE(1, 2), "b:1", true), 0);
    assert_int_equal(change.kind, MEMBERSHIP_KEEP);
}

static void test_a_lost_volume_is_replaced_once_it_is_silent(void **state)
{
    (void)state;
    assert_int_equal(admit(LIFE(9, 2), "b:1", true), ERR_BUSY);
    members[1].heard_ms = NOW_MS - 2 * ELECTION_MS;
    assert_int_equal(admit(LIFE(9, 2), "b:1", true), 0);
    assert_int_equal(change.kind, MEMBERSHIP_REMOVE);
    assert_int_equal(change.id, LIFE(1, 2));
    /* A new leader has not listened for long. */
    known.since_ms = NOW_MS - ELECTION_MS;
    assert_int_equal(admit(LIFE(9, 2), "b:1", true), ERR_BUSY);
}

static void test_a_mistyped_id_evicts_nobody(void **state)
{
    (void)state;
    members[1].heard_ms = NOW_MS - 12500;
    assert_int_equal(admit(LIFE(9, 2), "d:1", true), ERR_CONFLICT);
    assert_says("node 2 is a member at b:1, last heard 12 s ago");
    assert_says("postoffice cluster remove 2");
    members[1].heard_ms = 0;
    assert_int_equal(admit(LIFE(9, 2), "d:1", true), ERR_CONFLICT);
}

/* --- Who leaves --------------------------------------------------------- */

static int leave(uint32_t node_id)
{
    return membership_remove(&known, node_id, &change, &error);
}

static void test_a_member_is_removed(void **state)
{
    (void)state;
    assert_int_equal(leave(3), 0);
    assert_int_equal(change.kind, MEMBERSHIP_REMOVE);
    assert_int_equal(change.id, LIFE(1, 3));
    assert_int_equal(leave(8), ERR_NOT_FOUND);
    assert_int_equal(leave(1), ERR_CONFLICT);
    assert_says("node 1 leads");
}

static void test_the_last_voter_stays(void **state)
{
    (void)state;
    members[1].voter = members[2].voter = false;
    assert_int_equal(leave(1), ERR_CONFLICT);
    assert_says("last voter");
    assert_int_equal(leave(2), 0);
}

/* With node 3 down, the removal of node 2 would stop the cluster. */
static void test_who_stays_can_decide(void **state)
{
    (void)state;
    members[2].heard_ms = NOW_MS - 2 * ELECTION_MS;
    assert_int_equal(leave(2), ERR_CONFLICT);
    assert_says("only 1 of 2 voters");
    assert_int_equal(leave(3), 0);
    known.since_ms = NOW_MS - ELECTION_MS;
    assert_int_equal(leave(2), ERR_BUSY);
}

/* Node 3 gets a copy of the state, which may take hours: until then nothing could be committed
 * without node 2. */
static void test_who_lacks_the_log_cannot_decide(void **state)
{
    (void)state;
    known.base_index = members[1].match_index = 1000;
    assert_int_equal(leave(2), ERR_CONFLICT);
    assert_says("only 1 of 2 voters");
    assert_int_equal(leave(3), 0);
    members[2].match_index = 1000;
    assert_int_equal(leave(2), 0);
}

static int release(uint64_t raft_id)
{
    const struct replica_newcomer damaged = {.id = raft_id, .address = "b:1", .damaged = true};
    return membership_admit(&known, &damaged, &change, &error);
}

/* Node 3 may have died since it was last heard. */
static void test_a_removal_waits_until_the_others_are_heard_again(void **state)
{
    (void)state;
    known.asked_ms = NOW_MS - 10;
    members[1].heard_ms = NOW_MS;
    assert_int_equal(release(LIFE(1, 2)), ERR_BUSY);
    assert_int_equal(membership_remove(&known, 2, &change, &error), ERR_BUSY);
    assert_int_equal(change.kind, MEMBERSHIP_KEEP);
    members[2].heard_ms = NOW_MS;
    assert_int_equal(release(LIFE(1, 2)), 0);
    assert_int_equal(membership_remove(&known, 2, &change, &error), 0);
}

/* Damaged members leave one at a time: the next one is needed until the first is a voter again,
 * whenever they ask. */
static void test_damaged_members_leave_one_at_a_time(void **state)
{
    (void)state;
    assert_int_equal(release(LIFE(1, 2)), 0);
    assert_int_equal(change.kind, MEMBERSHIP_REMOVE);
    assert_int_equal(change.id, LIFE(1, 2));
    members[1] = members[2];
    known.count = 2; /* It was removed. */
    assert_int_equal(release(LIFE(1, 2)), ERR_NOT_FOUND);
    assert_int_equal(release(LIFE(1, 3)), ERR_BUSY);
    members[2] = (struct replica_member){
        .id = LIFE(9, 2), .address = "b:1", .match_index = 5, .heard_ms = NOW_MS};
    known.count = 3; /* It learns. */
    assert_int_equal(release(LIFE(1, 3)), ERR_BUSY);
    members[2].voter = true;
    assert_int_equal(release(LIFE(1, 3)), 0);
    members[2].match_index = 4;
    known.base_index = 5;
    assert_int_equal(release(LIFE(1, 3)), ERR_BUSY);
    members[2].voter = false;
    assert_int_equal(release(LIFE(9, 2)), 0);
}

/* --- The configuration -------------------------------------------------- */

static struct raft_configuration three(void)
{
    struct raft_configuration configuration;
    raft_configuration_init(&configuration);
    for (unsigned i = 0; i < 3; i++)
        raft_configuration_add(&configuration, members[i].id, members[i].address,
                               i == 1 ? RAFT_STANDBY : RAFT_VOTER);
    return configuration;
}

static void apply(enum membership_kind kind, uint64_t id, const char *address, const char *expected)
{
    struct raft_configuration before = three();
    struct raft_configuration after;
    char words[200] = "";
    const struct membership_change one = {.kind = kind, .id = id, .address = address};
    assert_int_equal(membership_apply(&before, &one, &after), 0);
    for (unsigned i = 0; i < after.n; i++) {
        size_t length = strlen(words);
        snprintf(words + length, sizeof words - length, "%u@%s%s ",
                 (unsigned)(after.servers[i].id & 0xffff), after.servers[i].address,
                 after.servers[i].role == RAFT_VOTER ? "" : "-");
    }
    assert_string_equal(words, expected);
    raft_configuration_close(&before);
    raft_configuration_close(&after);
}

static void test_one_member_changes_and_all_keep_their_places(void **state)
{
    (void)state;
    apply(MEMBERSHIP_ADD, LIFE(5, 4), "d:1", "1@a:1 2@b:1- 3@c:1 4@d:1- ");
    apply(MEMBERSHIP_MOVE, LIFE(1, 1), "x:1", "1@x:1 2@b:1- 3@c:1 ");
    apply(MEMBERSHIP_PROMOTE, LIFE(1, 2), NULL, "1@a:1 2@b:1 3@c:1 ");
    apply(MEMBERSHIP_REMOVE, LIFE(1, 1), NULL, "2@b:1- 3@c:1 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_unknown_empty_node_learns, set_up),
        cmocka_unit_test_setup(test_a_member_is_found_where_it_says, set_up),
        cmocka_unit_test_setup(test_a_removed_life_does_not_come_back, set_up),
        cmocka_unit_test_setup(test_a_lost_volume_is_replaced_once_it_is_silent, set_up),
        cmocka_unit_test_setup(test_a_mistyped_id_evicts_nobody, set_up),
        cmocka_unit_test_setup(test_a_member_is_removed, set_up),
        cmocka_unit_test_setup(test_the_last_voter_stays, set_up),
        cmocka_unit_test_setup(test_who_stays_can_decide, set_up),
        cmocka_unit_test_setup(test_who_lacks_the_log_cannot_decide, set_up),
        cmocka_unit_test_setup(test_a_removal_waits_until_the_others_are_heard_again, set_up),
        cmocka_unit_test_setup(test_damaged_members_leave_one_at_a_time, set_up),
        cmocka_unit_test_setup(test_one_member_changes_and_all_keep_their_places, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
