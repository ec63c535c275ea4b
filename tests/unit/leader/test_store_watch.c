/* How long the store may stall before another member takes over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "src/leader/store_watch.h"

int cluster_transfer_for_stall(struct cluster *cluster, const struct stall *stall,
                               cluster_done done, void *context)
{
    (void)cluster;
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
    store_watch_start(&watch, &loop, NULL, election_timeout_ms);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_short_timeout_is_not_for_disks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
