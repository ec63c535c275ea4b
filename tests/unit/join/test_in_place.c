/* When a member gives up its state for a copy. Each test starts from a member that may, and takes
 * one condition away. */
#include "src/join/in_place.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define GIB (UINT64_C(1) << 30)

static struct in_place now;

static int fall_behind(void **state)
{
    (void)state;
    now = (struct in_place){.snapshot_bytes = 10 * GIB,
                            .snapshot_index = 900,
                            .free_bytes = 3 * GIB,
                            .other_voters = 2,
                            .old = {.raft_id = 0x10003, .last_index = 500},
                            .old_bytes = 9 * GIB,
                            .is_same_cluster = true};
    now.mark = now.old;
    return 0;
}

static void expect(enum in_place_step as_member, enum in_place_step after_leaving)
{
    now.has_left = false;
    assert_int_equal(in_place_decide(&now), as_member);
    now.has_left = true;
    assert_int_equal(in_place_decide(&now), after_leaving);
}

static void test_a_member_deletes_its_state_only_after_it_has_left(void **state)
{
    (void)state;
    expect(IN_PLACE_LEAVE, IN_PLACE_DELETE);
}

static void test_a_state_stays_if_the_copy_fits_beside_it(void **state)
{
    (void)state;
    now.free_bytes = in_place_needed_bytes(now.snapshot_bytes);
    expect(IN_PLACE_LOAD, IN_PLACE_LOAD);
    now.free_bytes--;
    expect(IN_PLACE_LEAVE, IN_PLACE_DELETE);
}

static void test_a_state_stays_if_the_copy_would_not_fit_without_it(void **state)
{
    (void)state;
    now.old_bytes = in_place_needed_bytes(now.snapshot_bytes) - now.free_bytes;
    expect(IN_PLACE_LEAVE, IN_PLACE_DELETE);
    now.old_bytes--;
    expect(IN_PLACE_WAIT, IN_PLACE_WAIT);
}

static void test_a_state_stays_if_it_is_newer_than_the_snapshot(void **state)
{
    (void)state;
    now.snapshot_index = now.old.last_index;
    expect(IN_PLACE_LEAVE, IN_PLACE_DELETE);
    now.snapshot_index--;
    expect(IN_PLACE_WAIT, IN_PLACE_WAIT);
}

static void test_a_state_of_another_cluster_stays(void **state)
{
    (void)state;
    now.is_same_cluster = false;
    expect(IN_PLACE_WAIT, IN_PLACE_WAIT);
}

static void test_a_state_whose_log_cannot_be_read_stays(void **state)
{
    (void)state;
    now.old = now.mark = (struct state_id){0};
    expect(IN_PLACE_WAIT, IN_PLACE_WAIT);
}

static void test_a_state_without_its_own_mark_is_not_deleted(void **state)
{
    (void)state;
    now.mark.raft_id = 0x20003;
    expect(IN_PLACE_LEAVE, IN_PLACE_WAIT);
    now.mark = (struct state_id){0};
    expect(IN_PLACE_LEAVE, IN_PLACE_WAIT);
}

static void test_a_mark_expires_when_the_log_grows(void **state)
{
    (void)state;
    now.old.last_index = now.mark.last_index + 1;
    expect(IN_PLACE_LEAVE, IN_PLACE_WAIT);
    now.old.last_index = now.mark.last_index - 1;
    expect(IN_PLACE_LEAVE, IN_PLACE_DELETE);
}

static void test_a_member_does_not_leave_one_voter_alone(void **state)
{
    (void)state;
    now.other_voters = 1;
    assert_int_equal(in_place_decide(&now), IN_PLACE_WAIT);
}

static void test_a_member_without_space_to_restart_does_not_leave(void **state)
{
    (void)state;
    now.old_bytes += now.free_bytes;
    now.free_bytes = 4096;
    expect(IN_PLACE_WAIT, IN_PLACE_DELETE);
}

static void test_a_store_at_85_percent_fits_on_an_equal_disk(void **state)
{
    (void)state;
    for (uint64_t disk = GIB; disk <= 65536 * GIB; disk *= 2) {
        uint64_t store = disk / 100 * 85;
        assert_in_range(in_place_needed_bytes(store), store, disk);
    }
}

#define TEST(name) cmocka_unit_test_setup(name, fall_behind)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_member_deletes_its_state_only_after_it_has_left),
        TEST(test_a_state_stays_if_the_copy_fits_beside_it),
        TEST(test_a_state_stays_if_the_copy_would_not_fit_without_it),
        TEST(test_a_state_stays_if_it_is_newer_than_the_snapshot),
        TEST(test_a_state_of_another_cluster_stays),
        TEST(test_a_state_whose_log_cannot_be_read_stays),
        TEST(test_a_state_without_its_own_mark_is_not_deleted),
        TEST(test_a_mark_expires_when_the_log_grows),
        TEST(test_a_member_does_not_leave_one_voter_alone),
        TEST(test_a_member_without_space_to_restart_does_not_leave),
        TEST(test_a_store_at_85_percent_fits_on_an_equal_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
