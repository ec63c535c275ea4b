/* Members that come and go, event by event: what the leader, node 1 and alone at first, submits
 * when it is asked. Its disk is done at once.
 * Finds a learner that votes before it has everything, two voters that change at once, and a change
 * before the leader has committed anything. */
#include "raft/core/replica.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { ELECTION_MS = 1000 };

#define LIFE(incarnation, node) ((uint64_t)(incarnation) << 16 | (node))

static struct replica *replica;
static uint64_t now_ms;
static struct error error;

/* Node 1 and, if given, this learner. */
static struct buffer *configuration_with(uint64_t learner)
{
    struct raft_configuration configuration;
    struct raft_buffer bytes;
    raft_configuration_init(&configuration);
    raft_configuration_add(&configuration, LIFE(1, 1), "a:1", RAFT_VOTER);
    if (learner != 0)
        raft_configuration_add(&configuration, learner, "b:1", RAFT_STANDBY);
    raft_configuration_encode(&configuration, &bytes);
    raft_configuration_close(&configuration);
    struct buffer *buffer = entry_copy(slice_of(bytes.base, bytes.len));
    raft_free(bytes.base);
    return buffer;
}

static void begin(uint64_t id, const struct replica_start *start)
{
    const struct replica_options options = {.id = id,
                                            .address = "a:1",
                                            .election_timeout_ms = ELECTION_MS,
                                            .heartbeat_ms = 100,
                                            .seed = 1,
                                            .tail_bytes = 1000};
    now_ms = start->now_ms;
    error = (struct error){0};
    if (replica_new(&options, start, &replica, &error) != 0)
        fail_msg("%s", error.text);
}

static bool voted; /* As it last answered a candidate. */

static void settle(void)
{
    struct replica_effect effect;
    struct entry entry;
    while (replica_next_effect(replica, &effect)) {
        uint64_t generation = 0;
        if (effect.type == REPLICA_PERSIST_VOTE)
            replica_vote_persisted(replica, now_ms);
        else if (effect.type == REPLICA_APPEND)
            generation = effect.append.generation;
        else if (effect.send.message.type == RAFT_REQUEST_VOTE_RESULT)
            voted = effect.send.message.request_vote_result.vote_granted;
        replica_effect_close(&effect);
        if (generation != 0)
            replica_persisted(replica, now_ms, generation);
    }
    while (replica_peek(replica, &entry) != REPLICA_NOTHING)
        replica_handed(replica);
}

/* Node 1, alone. */
static int set_up(void **state)
{
    (void)state;
    struct buffer *buffer = configuration_with(0);
    struct entry entry = {.index = 1,
                          .term = 1,
                          .type = ENTRY_CHANGE,
                          .payload = buffer_slice(buffer),
                          .buffer = buffer};
    const struct replica_start start = {.now_ms = 5000, .term = 1, .entries = &entry, .count = 1};
    begin(LIFE(1, 1), &start);
    entry_unref(&entry);
    settle();
    replica_allow_changes(replica, true);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    replica_free(replica);
    return 0;
}

static int admit(uint64_t id, const char *address, bool empty)
{
    const struct replica_newcomer newcomer = {
        .id = id, .address = address, .empty = empty, .asked_ms = now_ms};
    int rc = replica_admit(replica, now_ms, &newcomer, &error);
    settle();
    return rc;
}

/* It has everything up to there. */
static void answer(uint64_t id, uint64_t index)
{
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES_RESULT};
    const struct frame_stamp stamp = {.promise_ms = ELECTION_MS, .time_ms = now_ms};
    message.append_entries_result.version = 2;
    message.append_entries_result.term = replica_status(replica).term;
    message.append_entries_result.last_log_index = index;
    replica_receive(replica, now_ms, id, &message, &stamp, NULL);
    settle();
}

static uint64_t last(void)
{
    return replica_status(replica).last_index;
}

static void submit(void)
{
    uint64_t index;
    assert_int_equal(replica_submit(replica, now_ms, entry_copy(slice_text("x")), &index), 0);
    settle();
}

/* Node 2 has become a voter. */
static void grow(void)
{
    assert_int_equal(admit(LIFE(7, 2), "b:1", true), ERR_BUSY);
    assert_int_equal(admit(LIFE(7, 2), "b:1", true), 0);
    assert_false(replica_member(replica, 1).voter);
    answer(LIFE(7, 2), last());
    assert_true(replica_member(replica, 1).voter);
    answer(LIFE(7, 2), last());
}

static void test_a_learner_becomes_a_voter(void **state)
{
    (void)state;
    grow();
    assert_int_equal(replica_members(replica), 2);
    uint64_t commit = replica_status(replica).commit_index;
    submit(); /* Takes both of them now. */
    assert_int_equal(replica_status(replica).commit_index, commit);
    answer(LIFE(7, 2), last());
    assert_int_equal(replica_status(replica).commit_index, commit + 1);
}

/* What is under way never ends: commands wait a moment, and only one. */
static void test_commands_wait_for_a_learner(void **state)
{
    (void)state;
    assert_int_equal(admit(LIFE(7, 2), "b:1", true), ERR_BUSY);
    submit();
    answer(LIFE(7, 2), last() - 1);
    assert_false(replica_member(replica, 1).voter);
    assert_true(replica_status(replica).pausing);
    uint64_t deadline = replica_deadline_ms(replica);
    assert_in_range(deadline, now_ms + 1, now_ms + ELECTION_MS / 2);
    while (replica_status(replica).pausing) {
        now_ms = replica_deadline_ms(replica);
        replica_tick(replica, now_ms);
        settle();
    }
    assert_in_range(now_ms, deadline, 5000 + ELECTION_MS / 2);
    uint64_t first_ms = now_ms - 5000;
    submit();
    answer(LIFE(7, 2), last() - 1);
    assert_false(replica_status(replica).pausing);
    now_ms += 10 * ELECTION_MS;
    replica_tick(replica, now_ms);
    answer(LIFE(7, 2), last() - 1);
    assert_true(replica_status(replica).pausing);
    now_ms += first_ms + 1; /* It takes longer than the first time. */
    replica_tick(replica, now_ms);
    assert_true(replica_status(replica).pausing);
    answer(LIFE(7, 2), last());
    assert_false(replica_status(replica).pausing);
    assert_true(replica_member(replica, 1).voter);
}

static void test_changes_must_be_allowed(void **state)
{
    (void)state;
    replica_allow_changes(replica, false);
    assert_int_equal(admit(LIFE(1, 1), "a:1", false), 0);
    assert_int_equal(admit(LIFE(7, 2), "b:1", true), ERR_VERSION);
    assert_int_equal(replica_members(replica), 1);
}

/* A voter that lacks what no log has needs a copy before the leader can commit its first entry. */
static void test_a_member_is_known_before_a_commit(void **state)
{
    (void)state;
    grow();
    submit();
    assert_int_equal(admit(LIFE(8, 3), "c:1", true), ERR_BUSY);
    assert_int_equal(admit(LIFE(7, 2), "b:1", false), 0);
    assert_int_equal(admit(LIFE(7, 2), "b:2", false), 0);
    answer(LIFE(7, 2), last());
    assert_int_equal(admit(LIFE(7, 2), "b:2", false), ERR_BUSY);
    assert_string_equal(replica_member(replica, 1).address, "b:2");
    assert_int_equal(admit(LIFE(6, 2), "b:1", false), ERR_BUSY);
}

/* One after the other, and nothing while one is not committed. */
static void test_one_change_at_a_time(void **state)
{
    (void)state;
    grow();
    assert_int_equal(admit(LIFE(8, 3), "c:1", true), ERR_BUSY);
    assert_int_equal(replica_members(replica), 3);
    assert_int_equal(admit(LIFE(9, 4), "d:1", true), ERR_BUSY);
    assert_int_equal(replica_remove(replica, now_ms, now_ms, 3, &error), ERR_BUSY);
    assert_int_equal(replica_members(replica), 3);
    answer(LIFE(7, 2), last());
    assert_int_equal(admit(LIFE(9, 4), "d:1", true), ERR_BUSY);
    assert_int_equal(replica_members(replica), 4);
}

static void test_who_is_removed_is_gone(void **state)
{
    (void)state;
    grow();
    assert_int_equal(replica_remove(replica, now_ms, now_ms, 9, &error), ERR_NOT_FOUND);
    assert_int_equal(replica_remove(replica, now_ms, now_ms, 1, &error), ERR_CONFLICT);
    assert_int_equal(replica_remove(replica, now_ms, now_ms, 2, &error), ERR_BUSY);
    settle();
    assert_int_equal(replica_remove(replica, now_ms, now_ms, 2, &error), 0);
    assert_int_equal(replica_members(replica), 1);
    assert_int_equal(admit(LIFE(7, 2), "b:1", false), ERR_NOT_FOUND);
}

/* What its former life had acknowledged is not taken for the new one's. */
static void test_a_new_life_begins_with_nothing(void **state)
{
    (void)state;
    grow();
    assert_int_equal(admit(LIFE(8, 3), "c:1", true), ERR_BUSY);
    answer(LIFE(7, 2), last());
    answer(LIFE(8, 3), last());
    answer(LIFE(7, 2), last());
    answer(LIFE(8, 3), last());
    assert_true(replica_member(replica, 2).voter);
    for (unsigned i = 0; i < 30; i++) { /* Node 3 is silent. */
        now_ms += 100;
        replica_tick(replica, now_ms);
        answer(LIFE(7, 2), last());
    }
    assert_int_equal(admit(LIFE(9, 3), "c:1", true), ERR_BUSY);
    assert_int_equal(replica_members(replica), 2);
    answer(LIFE(7, 2), last());
    assert_int_equal(admit(LIFE(9, 3), "c:1", true), ERR_BUSY);
    answer(LIFE(7, 2), last());
    assert_int_equal(admit(LIFE(9, 3), "c:1", true), 0);
    struct replica_member member = replica_member(replica, 2);
    assert_int_equal(member.id, LIFE(9, 3));
    assert_int_equal(member.match_index, 0);
    assert_int_equal(member.heard_ms, 0);
    assert_false(member.voter);
}

static void test_a_copy_begins_behind_what_is_committed(void **state)
{
    (void)state;
    struct log_base base;
    grow();
    submit();
    assert_false(replica_base_at(replica, last(), &base));
    assert_true(replica_base_at(replica, last() - 1, &base));
    assert_int_equal(base.index, last() - 1);
    assert_int_equal(base.term, 2);
    assert_int_equal(base.configuration_index, replica_configuration(replica));
    buffer_unref(base.configuration);
    assert_true(replica_base_at(replica, 1, &base));
    assert_int_equal(base.configuration_index, 1);
    buffer_unref(base.configuration);
    assert_false(replica_base_at(replica, 0, &base));
}

/* --- What a copy of the state begins with ------------------------------- */

/* As node 2, behind entry 50, in whose configuration `learner` is. */
static void begin_with_copy(uint64_t learner, uint64_t term)
{
    const struct replica_start start = {
        .now_ms = 5000,
        .term = term,
        .vote = LIFE(1, 1),
        .base = {.index = 50,
                 .term = 3,
                 .configuration_index = 40,
                 .configuration = configuration_with(learner)},
        .applied_index = 50,
    };
    begin(LIFE(7, 2), &start);
    buffer_unref(start.base.configuration);
}

static void hear_leader(uint64_t prev_index, struct entry *entry)
{
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES};
    const struct frame_stamp stamp = {.promise_ms = ELECTION_MS, .time_ms = now_ms};
    message.append_entries.term = 3;
    message.append_entries.prev_log_index = prev_index;
    message.append_entries.prev_log_term = 3;
    message.append_entries.leader_commit = prev_index + 1;
    message.append_entries.n_entries = entry == NULL ? 0 : 1;
    replica_receive(replica, now_ms, LIFE(1, 1), &message, &stamp, entry);
    settle();
}

/* The configuration of the copy may be older than the node's place in it. */
static void test_a_copy_goes_on_as_a_learner(void **state)
{
    (void)state;
    const uint64_t learners[] = {LIFE(7, 2), LIFE(6, 2), 0};
    for (unsigned i = 0; i < 3; i++) {
        begin_with_copy(learners[i], 3);
        assert_int_equal(replica_status(replica).last_index, 50);
        assert_int_equal(replica_status(replica).commit_index, 50);
        for (unsigned k = 0; k < 50; k++) { /* It never leads. */
            now_ms += 100;
            replica_tick(replica, now_ms);
            settle();
        }
        assert_int_equal(replica_status(replica).term, 3);
        struct buffer *buffer = entry_copy(slice_text("x"));
        struct entry entry = {.index = 51,
                              .term = 3,
                              .checksum = entry_checksum(buffer_slice(buffer)),
                              .type = ENTRY_COMMAND,
                              .payload = buffer_slice(buffer),
                              .buffer = buffer};
        hear_leader(50, &entry);
        assert_int_equal(replica_status(replica).persisted_index, 51);
        assert_int_equal(replica_status(replica).commit_index, 51);
        replica_free(replica);
        replica = NULL;
    }
}

/* It had voted in term 2 last, and the others are in term 3. */
static void test_a_copy_brings_its_term(void **state)
{
    (void)state;
    struct replica_effect effect;
    begin_with_copy(LIFE(7, 2), 2);
    assert_int_equal(replica_status(replica).term, 3);
    assert_true(replica_next_effect(replica, &effect));
    assert_int_equal(effect.type, REPLICA_PERSIST_VOTE);
    assert_int_equal(effect.vote.term, 3);
    assert_int_equal(effect.vote.vote, 0);
}

static bool gives_vote(uint64_t term)
{
    struct raft_message message = {.type = RAFT_REQUEST_VOTE};
    const struct frame_stamp stamp = {0};
    message.request_vote.term = term;
    message.request_vote.candidate_id = LIFE(1, 3);
    message.request_vote.last_log_index = 50;
    message.request_vote.last_log_term = 3;
    voted = false;
    replica_receive(replica, now_ms, LIFE(1, 3), &message, &stamp, NULL);
    settle();
    return voted;
}

/* The entry that makes it a voter may still be on its way when the leader dies. */
static void test_b10_a_learner_gives_its_vote(void **state)
{
    (void)state;
    begin_with_copy(LIFE(7, 2), 3);
    now_ms += ELECTION_MS;
    hear_leader(50, NULL);
    assert_false(gives_vote(4));
    now_ms += ELECTION_MS;
    assert_true(gives_vote(4));
    assert_true(gives_vote(5));
    assert_false(replica_member(replica, 1).voter);
    now_ms += 10 * ELECTION_MS;
    replica_tick(replica, now_ms);
    assert_int_equal(replica_status(replica).state, RAFT_FOLLOWER);
}

/* A learner had a higher term, from an earlier life among others. */
static void test_b4_who_is_deposed_alone_leads_in_a_new_term(void **state)
{
    (void)state;
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES_RESULT};
    const struct frame_stamp stamp = {0};
    uint64_t term = replica_leading(replica);
    assert_int_equal(admit(LIFE(7, 2), "b:1", true), ERR_BUSY);
    message.append_entries_result.version = 2;
    message.append_entries_result.term = term + 5;
    replica_receive(replica, now_ms, LIFE(7, 2), &message, &stamp, NULL);
    settle();
    assert_int_equal(replica_leading(replica), 0);
    while (replica_leading(replica) == 0 && now_ms < 50000) {
        now_ms = replica_deadline_ms(replica);
        replica_tick(replica, now_ms);
        settle();
    }
    assert_int_equal(replica_leading(replica), term + 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_learner_becomes_a_voter, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_commands_wait_for_a_learner, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_changes_must_be_allowed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_member_is_known_before_a_commit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_change_at_a_time, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_who_is_removed_is_gone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_new_life_begins_with_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_copy_begins_behind_what_is_committed, set_up,
                                        tear_down),
        cmocka_unit_test_teardown(test_a_copy_goes_on_as_a_learner, tear_down),
        cmocka_unit_test_teardown(test_a_copy_brings_its_term, tear_down),
        cmocka_unit_test_teardown(test_b10_a_learner_gives_its_vote, tear_down),
        cmocka_unit_test_setup_teardown(test_b4_who_is_deposed_alone_leads_in_a_new_term, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
