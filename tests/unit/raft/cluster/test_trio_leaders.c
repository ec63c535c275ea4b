/* Three members on real sockets and threads: they elect, lose and change their leader.
 * Finds a minority that commits or keeps its lease. */
#include "tests/unit/raft/trio.h"

#include "base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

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

static bool has_lease(struct trio *three)
{
    struct trio_member *leader = trio_leader(three);
    return leader != NULL && cluster_lease_until_ms(leader->cluster) > clock_ms();
}

static void test_a_leader_goes_and_comes_back(void **state)
{
    (void)state;
    trio_open_all(&trio);
    for (unsigned round = 0; round < 3; round++) {
        trio_submit(&trio, 50, 200);
        unsigned old = trio_leader(&trio)->number;
        trio_stop(&trio, old);
        uint64_t began = clock_ms();
        struct trio_member *leader = trio_lead(&trio);
        print_message("another leads after %lu ms\n", (unsigned long)(clock_ms() - began));
        assert_int_not_equal(leader->number, old);
        trio_submit(&trio, 50, 200);
        uint64_t term = leader->leading_term;
        trio_open(&trio, old);
        trio_agree(&trio);
        /* It came back without a word against the new one. */
        assert_int_equal(leader->leading_term, term);
    }
}

static bool has_no_leader(struct trio *three)
{
    return trio_leader(three) == NULL;
}

/* Alone it commits nothing, its lease ends, and it steps down; its entry is lost to what the others
 * go on with. */
static void test_a_minority_commits_nothing(void **state)
{
    (void)state;
    uint64_t index;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    trio_run_until(&trio, has_lease, "a lease");
    struct trio_member *leader = trio_leader(&trio);
    trio_stop(&trio, trio_next(leader->number));
    trio_stop(&trio, trio_next(trio_next(leader->number)));
    struct buffer *entry = buffer_new(8);
    assert_non_null(entry);
    entry->length = 8;
    memset(entry->data, 1, 8);
    if (cluster_submit(leader->cluster, entry, &index) != 0)
        buffer_unref(entry);
    uint64_t before = leader->last_index;
    trio_run_until(&trio, has_no_leader, "the end of the leader without voters");
    assert_true(cluster_lease_until_ms(leader->cluster) <= clock_ms());
    trio_run_for(&trio, 500);
    assert_int_equal(leader->last_index, before);
    trio_open(&trio, trio_next(leader->number));
    trio_submit(&trio, 10, 100);
    trio_open(&trio, trio_next(trio_next(leader->number)));
    trio_agree(&trio);
}

static int transferred;
static struct error transfer_error;

static void on_transferred(void *context, const struct error *error)
{
    (void)context;
    transferred++;
    transfer_error = *error;
}

static bool is_transferred(struct trio *three)
{
    (void)three;
    return transferred > 0;
}

static bool is_led_by_another(struct trio *three)
{
    struct trio_member *leader = trio_leader(three);
    return transferred > 0 && leader != NULL && cluster_status(leader->cluster).leading;
}

/* To whom it is asked for, back and forth, while entries go through. */
static void test_leadership_is_given_away(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    for (unsigned round = 0; round < 6; round++) {
        struct trio_member *old = trio_leader(&trio);
        uint32_t to = round % 2 == 0 ? trio_next(old->number) + 1 : 0;
        transferred = 0;
        uint64_t began = clock_ms();
        assert_int_equal(cluster_transfer(old->cluster, to, on_transferred, NULL), 0);
        assert_int_equal(transferred, 0); /* Never within the call. */
        assert_false(cluster_can_submit(old->cluster));
        trio_run_until(&trio, is_led_by_another, "another leader");
        print_message("another leads after %lu ms\n", (unsigned long)(clock_ms() - began));
        assert_int_equal(transfer_error.code, 0);
        struct trio_member *leader = trio_leader(&trio);
        assert_ptr_not_equal(leader, old);
        assert_true(cluster_lease_until_ms(old->cluster) == 0);
        if (to != 0)
            assert_int_equal(leader->number + 1, to);
        trio_submit(&trio, 10, 100);
        trio_agree(&trio);
    }
}

/* A member that is not there takes nothing: the leader goes on, and its lease comes back. */
static void test_a_transfer_to_nobody_fails_with_words(void **state)
{
    (void)state;
    trio_open_all(&trio);
    trio_submit(&trio, 10, 100);
    trio_agree(&trio);
    struct trio_member *leader = trio_leader(&trio);
    unsigned away = trio_next(leader->number);
    uint64_t term = leader->leading_term;
    trio_stop(&trio, away);
    transferred = 0;
    assert_int_equal(cluster_transfer(leader->cluster, 9, on_transferred, NULL), ERR_NOT_FOUND);
    assert_int_equal(cluster_transfer(leader->cluster, leader->number + 1, on_transferred, NULL),
                     ERR_NOT_FOUND);
    assert_int_equal(cluster_transfer(trio.members[trio_next(away)].cluster == leader->cluster
                                          ? trio.members[trio_next(trio_next(away))].cluster
                                          : trio.members[trio_next(away)].cluster,
                                      0, on_transferred, NULL),
                     ERR_NOT_LEADER);
    trio_submit(&trio, 1, 100);
    assert_int_equal(cluster_transfer(leader->cluster, away + 1, on_transferred, NULL), 0);
    assert_int_equal(cluster_transfer(leader->cluster, away + 1, on_transferred, NULL), ERR_BUSY);
    trio_run_until(&trio, is_transferred, "the end of a transfer");
    assert_int_equal(transferred, 1);
    assert_int_equal(transfer_error.code, ERR_UNAVAILABLE);
    assert_non_null(strstr(transfer_error.text, "not handed over"));
    assert_int_equal(leader->leading_term, term);
    trio_submit(&trio, 10, 100);
    trio_run_until(&trio, has_lease, "a lease again");
    trio_open(&trio, away);
    trio_agree(&trio);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_a_leader_goes_and_comes_back),
        TEST(test_a_minority_commits_nothing),
        TEST(test_leadership_is_given_away),
        TEST(test_a_transfer_to_nobody_fails_with_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
