/* What delivery asks of its port reaches the real proposer. The simulation has a port of its own. */
#include "src/leader/dispatcher.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct delivery_port port;
static bool is_busy;
static uint64_t entries;

struct leadership *__real_leadership_new(const struct delivery_port *given,
                                         const struct leadership_options *options,
                                         const struct catalog *catalog);

struct leadership *__wrap_leadership_new(const struct delivery_port *given,
                                         const struct leadership_options *options,
                                         const struct catalog *catalog)
{
    port = *given;
    return __real_leadership_new(given, options, catalog);
}

bool __wrap_proposer_expects_messages(const struct proposer *proposer)
{
    (void)proposer;
    return is_busy;
}

bool __wrap_cluster_can_submit(const struct cluster *cluster)
{
    (void)cluster;
    return true;
}

int __wrap_cluster_submit(struct cluster *cluster, struct buffer *entry, uint64_t *ret_index)
{
    (void)cluster;
    buffer_unref(entry);
    *ret_index = ++entries;
    return 0;
}

static void close_target(struct delivery_target *target, void (*closed)(void *), void *context)
{
    (void)target;
    closed(context);
}

static void on_closed(void *proposer)
{
    proposer_free(proposer);
}

/* Returns how many entries the log has afterwards. The clock stands still. */
static uint64_t propose_patient(struct proposer *proposer)
{
    command_id_encode(proposer_begin(proposer), COMMAND_TAKEOVER, 1, 1);
    proposer_end(proposer, NULL, NULL, 0);
    port.let_wait(port.context);
    proposer_pump(proposer, 0);
    return entries;
}

static void test_an_outcome_waits_only_on_a_busy_node_and_until_it_is_needed(void **state)
{
    uv_loop_t loop;
    struct delivery_target target = {.close = close_target};
    struct proposer *proposer = proposer_new(PROPOSER_CROWD);
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    proposer_lead(proposer, 1);
    struct dispatcher *dispatcher =
        dispatcher_new(&(struct dispatcher_parts){.loop = &loop,
                                                  .proposer = proposer,
                                                  .sends_max = 1,
                                                  .target = &target,
                                                  .pull = pull_target_new(&loop, 1)});

    assert_int_equal(propose_patient(proposer), 1);
    is_busy = true;
    assert_int_equal(propose_patient(proposer), 1);
    port.hurry(port.context);
    proposer_pump(proposer, 0);
    assert_int_equal(entries, 2);

    dispatcher_close(dispatcher, on_closed, proposer);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_outcome_waits_only_on_a_busy_node_and_until_it_is_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
