/* The law of handshakes, in simulated time: while the loop has time left and at most 64 publishers
 * wait, no publisher's wait keeps growing.
 *
 * A vendor has one large customer and up to 1,999 small ones, and each message needs a handshake. The
 * API keeps the loop busy. So the law is for publishers that ask for less than their part of a half;
 * test_handshake_share.c has those that ask for more. */
#include "src/targets/client/handshake_share.h"

#include "base/memory.h"
#include "base/turn.h"
#include "tests/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/param.h>

#include <cmocka.h>

enum {
    SEEDS = 100,
    SECOND_US = 1000 * 1000,
    RUN_US = 60 * SECOND_US,
    /* A run of pauses can put the large customer four seconds behind, and it then catches up. */
    LAG_US_MAX = 6 * SECOND_US,
    WINDOW = 64,
    SHORT_QUEUE = 64,
    PAUSE_US = 80 * 1000,
};

struct request {
    struct tls_handshake handshake;
    struct timer end;
    struct customer *customer;
    uint64_t published_us;
};

struct customer {
    struct handshake_share share;
    struct request requests[WINDOW];
    struct timer arrival;
    uint64_t next_us; /* When its first message without a request was or will be published. */
    uint64_t gap_us;  /* Between messages, on average; 0: it has an endless backlog. */
    uint32_t round_trip_us;
    bool has_hangs; /* A few of its handshakes get no answer. */
};

struct vendor {
    uint64_t random;
    struct handshake_budget budget;
    struct timer_heap arrivals;
    struct timer_heap ends;
    struct customer *customers;
    uint32_t count;
    uint32_t cost_us;
    bool has_pauses; /* The process waits for a core now and then. */
    uint32_t longest_queue;
    uint64_t longest_lag_us;
};

static uint64_t now_us = SECOND_US;

static uint32_t below(struct vendor *vendor, uint64_t limit)
{
    return (uint32_t)(random_number(&vendor->random) % limit);
}

static void note_lag(struct vendor *vendor, const struct request *request)
{
    if (request->customer->gap_us != 0)
        vendor->longest_lag_us = MAX(vendor->longest_lag_us, now_us - request->published_us);
}

static void try_to_begin(struct vendor *vendor, struct request *request)
{
    struct customer *customer = request->customer;
    turn_note_write();
    if (!handshake_share_begin(&customer->share, &request->handshake, now_us))
        return;
    note_lag(vendor, request);
    bool hangs = customer->has_hangs && below(vendor, 200) == 0;
    timer_heap_set(&vendor->ends, &request->end,
                   now_us + (hangs ? 10 * SECOND_US : customer->round_trip_us));
}

static void send_due(struct vendor *vendor, struct customer *customer)
{
    for (int i = 0; i < WINDOW && customer->next_us <= now_us; i++) {
        struct request *request = &customer->requests[i];
        if (request->handshake.state != TLS_HANDSHAKE_NONE)
            continue;
        request->customer = customer;
        request->published_us = customer->next_us;
        customer->next_us += below(vendor, 2 * customer->gap_us + 1);
        try_to_begin(vendor, request);
    }
    if (customer->next_us > now_us)
        timer_heap_set(&vendor->arrivals, &customer->arrival, customer->next_us);
}

static void finish(struct vendor *vendor, struct request *request)
{
    bool pauses = vendor->has_pauses && below(vendor, SECOND_US / vendor->cost_us) == 0;
    uint64_t cost_us = pauses ? PAUSE_US : vendor->cost_us;
    now_us += cost_us;
    handshake_share_end(&request->customer->share, &request->handshake, cost_us, now_us);
    send_due(vendor, request->customer);
}

static void turn(struct vendor *vendor)
{
    struct timer *due;
    struct tls_handshake *next;
    uint64_t at_us;
    while ((due = timer_heap_take(&vendor->arrivals, now_us)) != NULL)
        send_due(vendor, container_of(due, struct customer, arrival));
    while ((next = handshake_share_next(&vendor->customers->share, &at_us)) != NULL &&
           at_us <= now_us)
        try_to_begin(vendor, container_of(next, struct request, handshake));
    vendor->longest_queue = MAX(vendor->longest_queue, vendor->budget.shares.count);
    if ((due = timer_heap_take(&vendor->ends, now_us)) != NULL)
        finish(vendor, container_of(due, struct request, end));
    else
        now_us += 500;
}

/* The large customer needs up to 12 % of the loop. The small ones need up to 1 % each, and 60 %
 * together. One of them may have a backlog instead. */
static void add_customers(struct vendor *vendor)
{
    uint64_t cost_us = vendor->cost_us;
    uint64_t small_gap_us = cost_us * MAX(100, 100 * vendor->count / (30 + below(vendor, 31)));
    vendor->customers = memory_new_zeroed(vendor->count, sizeof *vendor->customers);
    for (uint32_t i = 0; i < vendor->count; i++) {
        struct customer *customer = &vendor->customers[i];
        handshake_share_init(&customer->share, &vendor->budget);
        customer->gap_us = i == 0 ? cost_us * 100 / (1 + below(vendor, 12)) : small_gap_us;
        if (i == 1 && below(vendor, 3) == 0)
            customer->gap_us = 0;
        customer->round_trip_us = 1 + below(vendor, i == 0 ? 400 * 1000 : 100 * 1000);
        customer->has_hangs = below(vendor, 2) == 0;
        customer->next_us = now_us + below(vendor, 2 * customer->gap_us + 1);
        send_due(vendor, customer);
    }
}

static struct vendor run(uint64_t seed, enum handshake_rule without)
{
    struct vendor vendor = {.random = seed, .budget.without = without};
    uint32_t most = 1999 >> below(&vendor, 3) * 3;
    vendor.count = seed % 10 == 0 ? 2 : seed % 10 == 1 ? 2000 : 2 + below(&vendor, most);
    vendor.cost_us = 1000 + below(&vendor, 4000);
    vendor.has_pauses = below(&vendor, 3) == 0;
    add_customers(&vendor);
    for (uint64_t until_us = now_us + RUN_US; now_us < until_us;)
        turn(&vendor);
    for (uint32_t i = 0; i < vendor.count; i++) {
        struct tls_handshake *first = handshake_share_first(&vendor.customers[i].share);
        if (first != NULL)
            note_lag(&vendor, container_of(first, struct request, handshake));
    }
    handshake_budget_close(&vendor.budget);
    timer_heap_close(&vendor.arrivals);
    timer_heap_close(&vendor.ends);
    free(vendor.customers);
    return vendor;
}

static void test_no_wait_keeps_growing_while_the_queue_is_short(void **state)
{
    uint32_t judged = 0;
    uint32_t broken = 0;
    (void)state;
    for (uint64_t first = random_seed(1), seed = first; seed < first + SEEDS; seed++) {
        struct vendor vendor = run(seed, HANDSHAKE_RULE_NONE);
        if (vendor.longest_queue > SHORT_QUEUE)
            continue;
        judged++;
        if (vendor.longest_lag_us <= LAG_US_MAX)
            continue;
        broken++;
        print_message("seed %llu: one of %u publishers fell %u ms behind\n",
                      (unsigned long long)seed, vendor.count,
                      (unsigned)(vendor.longest_lag_us / 1000));
    }
    assert_int_equal(broken, 0);
    assert_in_range(judged, SEEDS * 3 / 4, SEEDS);
}

static void test_the_law_fails_without_each_rule(void **state)
{
    (void)state;
    for (enum handshake_rule rule = HANDSHAKE_RULE_RESTED; rule <= HANDSHAKE_RULE_ADVANCE; rule++) {
        bool is_broken = false;
        for (uint64_t seed = 1; seed <= SEEDS && !is_broken; seed++) {
            struct vendor vendor = run(seed, rule);
            is_broken = vendor.longest_queue <= SHORT_QUEUE && vendor.longest_lag_us > LAG_US_MAX;
        }
        assert_true(is_broken);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_wait_keeps_growing_while_the_queue_is_short),
        cmocka_unit_test(test_the_law_fails_without_each_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
