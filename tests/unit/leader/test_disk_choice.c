/* When a leader with a full disk gives way, to whom, and when nobody can take messages any more. */
#include "src/leader/disk_choice.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { RESERVE = 1000 };

static struct disk_voter with_room(uint32_t node_id, uint64_t room_bytes)
{
    return (struct disk_voter){.node_id = node_id,
                               .answers = true,
                               .full = room_bytes == 0,
                               .room_bytes = room_bytes,
                               .reserve_bytes = RESERVE};
}

/* Node 1 leads. */
static struct disk_choice choose(const struct disk_voter *voters, unsigned count)
{
    return disk_choose(voters, count, 1);
}

static void test_a_full_leader_gives_way_to_who_has_most(void **state)
{
    struct disk_voter voters[] = {with_room(1, 0), with_room(2, 2000), with_room(3, 5000)};
    (void)state;
    assert_int_equal(choose(voters, 3).next_id, 3);
    assert_false(choose(voters, 3).too_few);
    voters[0] = with_room(1, 1);
    assert_int_equal(choose(voters, 3).next_id, 0);
}

/* Who takes over must lose its whole reserve before it is full itself: so the old leader gets it
 * back only after somebody has made room. */
static void test_leadership_does_not_go_back_and_forth(void **state)
{
    struct disk_voter voters[] = {with_room(1, 0), with_room(2, RESERVE - 1),
                                  with_room(3, RESERVE - 1)};
    (void)state;
    assert_int_equal(choose(voters, 3).next_id, 0);
    voters[1] = with_room(2, RESERVE);
    assert_int_equal(choose(voters, 3).next_id, 2);
}

static void test_who_does_not_answer_is_not_chosen(void **state)
{
    struct disk_voter voters[] = {with_room(1, 0), with_room(2, 5000), with_room(3, 2000),
                                  with_room(4, 2000), with_room(5, 2000)};
    (void)state;
    voters[1].answers = false;
    assert_int_equal(choose(voters, 5).next_id, 3);
    /* Nor who has not said how its disk is. */
    voters[2].room_bytes = voters[3].room_bytes = 0;
    assert_int_equal(choose(voters, 5).next_id, 5);
}

/* With another leader messages would be taken that two of three cannot keep. */
static void test_a_majority_must_have_room(void **state)
{
    struct disk_voter voters[] = {with_room(1, 0), with_room(2, 0), with_room(3, 5000)};
    (void)state;
    assert_int_equal(choose(voters, 3).next_id, 0);
    voters[0] = with_room(1, 5000);
    assert_false(choose(voters, 3).too_few);
    voters[2].answers = false;
    assert_true(choose(voters, 3).too_few);
    /* Without a full disk that is not for this to judge. */
    voters[1] = with_room(2, 1);
    voters[1].answers = false;
    assert_false(choose(voters, 3).too_few);
}

static void test_alone_and_in_two(void **state)
{
    struct disk_voter voters[] = {with_room(1, 0), with_room(2, 5000)};
    (void)state;
    assert_int_equal(choose(voters, 1).next_id, 0);
    assert_int_equal(choose(voters, 2).next_id, 0);
    /* That its own disk is full it says by itself. */
    assert_false(choose(voters, 1).too_few);
    assert_false(choose(voters, 2).too_few);
    voters[0] = with_room(1, 5000);
    voters[1] = with_room(2, 0);
    assert_true(choose(voters, 2).too_few);
}

static void test_delivery_is_paced_by_the_leader_and_the_majority_with_most_space(void **state)
{
    struct disk_voter voters[] = {
        {.node_id = 1, .answers = true, .left_bytes = 90, .applied_index = 9},
        {.node_id = 2, .answers = true, .left_bytes = 50, .applied_index = 5},
        {.node_id = 3, .answers = true, .left_bytes = 10, .applied_index = 8}};
    (void)state;
    assert_true(choose(voters, 3).left_bytes == 50 && choose(voters, 3).applied_index == 5);
    voters[1].answers = false;
    assert_true(choose(voters, 3).left_bytes == 10 && choose(voters, 3).applied_index == 8);
    voters[0].left_bytes = 3;
    assert_int_equal(choose(voters, 3).left_bytes, 3);
    voters[2].answers = false;
    assert_int_equal(choose(voters, 3).applied_index, 0);
}

static void test_a_low_disk_shrinks_the_store_only_if_that_lets_a_majority_go_on(void **state)
{
    enum { STORE = RESERVE / 2, TOTAL = 10 * RESERVE };
    uint64_t random = random_seed(1);
    (void)state;
    for (int round = 0; round < 10000; round++) {
        struct disk_member all[6];
        unsigned count = 1 + random_below(&random, 6), voters = 0, now = 0, ever = 0, then = 0;
        for (unsigned i = 0; i < count; i++)
            all[i] = (struct disk_member){.voter = i == 0 || random_below(&random, 5) > 0,
                                          .current = i == 0 || random_below(&random, 5) > 0,
                                          .total_bytes = TOTAL,
                                          .free_bytes = random_below(&random, 2 * RESERVE),
                                          .reserve_bytes = RESERVE,
                                          .store_bytes = STORE};
        uint64_t allowed = disk_smallest(all, count);
        for (struct disk_member *each = all; each < all + count; each++) {
            bool counts = each->voter && each->current;
            bool fits = STORE + each->free_bytes >= allowed + RESERVE;
            voters += each->voter;
            now += counts && each->free_bytes >= RESERVE;
            ever += counts && STORE + each->free_bytes > RESERVE;
            then += counts && fits;
            assert_true(fits || allowed <= STORE || !each->current);
            if (!each->current)
                each->free_bytes = TOTAL - STORE;
        }
        assert_int_equal(allowed < STORE, now <= voters / 2 && ever > voters / 2);
        assert_int_equal(then > voters / 2, ever > voters / 2);
        assert_int_equal(disk_smallest(all, count), allowed); /* An old report decides nothing. */
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delivery_is_paced_by_the_leader_and_the_majority_with_most_space),
        cmocka_unit_test(test_a_full_leader_gives_way_to_who_has_most),
        cmocka_unit_test(test_leadership_does_not_go_back_and_forth),
        cmocka_unit_test(test_who_does_not_answer_is_not_chosen),
        cmocka_unit_test(test_a_majority_must_have_room),
        cmocka_unit_test(test_alone_and_in_two),
        cmocka_unit_test(test_a_low_disk_shrinks_the_store_only_if_that_lets_a_majority_go_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
