/* Takeover and transfer of leadership, event by event, with a port that records its calls.
 * Finds a response to a request of an earlier term that is credited to another message. */
#include "base/memory.h"
#include "src/delivery/scheduler/leadership_transfer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

struct fixture {
    struct leadership *leadership;
    struct catalog *catalog;
    bool accepts;
    bool lease;
    uint64_t token; /* Of the last proposal, */
    uint8_t type;   /* and its command; 0: none. */
    uint32_t epoch; /* Of the last page that was read. */
    uint32_t pages;
    struct delivery_read read; /* The last one. */
    uint32_t reads;
    struct delivery_send sent; /* The last one. */
    uint32_t sends;
    uint32_t cancelled; /* The last publisher whose requests were; 0: all. */
    uint32_t cancels;
    uint32_t recalled; /* The same for those that wait. */
    uint32_t recalls;
};

static bool port_accepts(void *context)
{
    return ((struct fixture *)context)->accepts;
}

static bool port_holds_lease(void *context)
{
    return ((struct fixture *)context)->lease;
}

static void port_propose(void *context, struct slice bytes, uint64_t token)
{
    struct fixture *fixture = context;
    struct command command;
    assert_int_equal(command_next(&bytes, &command), 0);
    fixture->type = command.type;
    fixture->token = token;
}

/* The tests decide when a proposal is applied. */
static void port_ignore(void *context)
{
    (void)context;
}

static void port_read(void *context, const struct delivery_read *read)
{
    struct fixture *fixture = context;
    if (read->kind == READ_PUBLISHERS) {
        fixture->epoch = read->epoch;
        fixture->pages++;
        return;
    }
    fixture->read = *read;
    fixture->reads++;
}

static void port_send(void *context, const struct delivery_send *send)
{
    struct fixture *fixture = context;
    fixture->sent = *send;
    fixture->sends++;
}

static void port_recall(void *context, uint32_t publisher_id)
{
    struct fixture *fixture = context;
    fixture->recalled = publisher_id;
    fixture->recalls++;
}

static void port_cancel(void *context, uint32_t publisher_id)
{
    struct fixture *fixture = context;
    fixture->cancelled = publisher_id;
    fixture->cancels++;
}

static uint64_t port_clock_us(void *context)
{
    (void)context;
    return 0;
}

static void port_wake(void *context, uint64_t at_ms)
{
    (void)context;
    (void)at_ms;
}

static void port_random(void *context, uint8_t *bytes, size_t length)
{
    (void)context;
    memset(bytes, 7, length);
}

static void apply(struct fixture *fixture, struct encoder *entry, struct command_result result)
{
    struct slice rest = encoder_slice(entry);
    struct arena arena = {0};
    struct applied applied;
    assert_true(applied_next(&rest, &result, &arena, &applied));
    catalog_apply(fixture->catalog, &applied);
    leadership_apply(fixture->leadership, &applied, applied.time_ms);
    arena_close(&arena);
    encoder_close(entry);
}

/* Creates a publisher that begins at the oldest message. */
static void add_publisher(struct fixture *fixture, uint32_t id, const char *target)
{
    const struct command_publisher_create create = {.topic_id = 1,
                                                    .options = {.target = slice_text(target),
                                                                .type = PUBLISHER_HTTP,
                                                                .timeout_seconds = 1,
                                                                .retry_seconds = 1,
                                                                .retry_seconds_max = 1,
                                                                .chunk_size = 1,
                                                                .max_in_flight = 4,
                                                                .max_attempts = 5}};
    struct encoder entry = {0};
    command_publisher_create_encode(&entry, 1, &create);
    apply(fixture, &entry, (struct command_result){.id = id, .position = 1});
}

/* Creates a topic and a publisher, both with id 1. */
static int setup(void **state)
{
    struct fixture *fixture = memory_new_zeroed(1, sizeof *fixture);
    const struct delivery_port port = {
        .context = fixture,
        .accepts = port_accepts,
        .holds_lease = port_holds_lease,
        .propose = port_propose,
        .let_wait = port_ignore,
        .hurry = port_ignore,
        .read = port_read,
        .send = port_send,
        .recall = port_recall,
        .cancel = port_cancel,
        .clock_us = port_clock_us,
        .wake = port_wake,
        .random = port_random,
    };
    const struct leadership_options options = {.node_id = 1, .sends_max = 100};
    const struct topic_options topic = {.name = slice_text("t"), .origin_host = slice_text("h")};
    struct encoder entry = {0};
    fixture->accepts = true;
    fixture->lease = true;
    fixture->catalog = catalog_new();
    fixture->leadership = leadership_new(&port, &options, fixture->catalog);
    command_topic_create_encode(&entry, 1, &topic);
    apply(fixture, &entry, (struct command_result){.id = 1});
    add_publisher(fixture, 1, "http://r");
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    leadership_free(fixture->leadership);
    catalog_free(fixture->catalog);
    free(fixture);
    return 0;
}

static void apply_proposal(struct fixture *fixture, int code)
{
    const struct command_result result = {.code = code};
    leadership_proposal_applied(fixture->leadership, fixture->token, &result, 10);
}

/* Reports the result of a request. */
static void report(struct fixture *fixture, const struct delivery_send *send, enum target_end end)
{
    static const struct attempt success = {.class = ATTEMPT_OK, .status = 200};
    const struct target_result result = {.epoch = send->epoch,
                                         .publisher_id = send->publisher_id,
                                         .token = send->token,
                                         .end = end,
                                         .attempt = &success};
    leadership_report(fixture->leadership, &result, 20);
}

/* Reports a page of publishers. */
static void read_page(struct fixture *fixture, uint32_t epoch, int code,
                      struct pipeline_view *views, uint32_t count)
{
    const struct delivery_read page = {
        .kind = READ_PUBLISHERS, .epoch = epoch, .views = views, .view_count = count};
    leadership_read_done(fixture->leadership, &page, code, 10);
}

/* Leads, with all pipelines loaded. */
static void take_over(struct fixture *fixture)
{
    leadership_lead(fixture->leadership, 10);
    assert_int_equal(fixture->type, COMMAND_TAKEOVER);
    apply_proposal(fixture, 0);
    read_page(fixture, fixture->epoch, 0, NULL, 0);
    assert_true(leadership_is_running(fixture->leadership));
}

static void publish(struct fixture *fixture, uint64_t position)
{
    const struct message message = {.topic_id = 1, .payload = slice_text("1")};
    struct encoder entry = {0};
    size_t begun = command_messages_begin(&entry, 10, 1);
    message_encode(&entry, &message);
    command_end(&entry, begun);
    apply(fixture, &entry,
          (struct command_result){.count = 1, .id = position, .position = position});
}

/* Grants the published messages and sends their requests. */
static void grant(struct fixture *fixture)
{
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->type, COMMAND_GRANT);
    apply_proposal(fixture, 0);
    leadership_run(fixture->leadership, 10);
}

static void test_nothing_before_the_takeover_is_applied(void **state)
{
    struct fixture *fixture = *state;
    leadership_lead(fixture->leadership, 10);
    publish(fixture, 1);
    leadership_run(fixture->leadership, 10);
    assert_false(leadership_may_send(fixture->leadership, 0, 0));
    assert_int_equal(fixture->type, COMMAND_TAKEOVER);
    assert_int_equal(fixture->pages, 0);
    apply_proposal(fixture, 0);
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->type, COMMAND_TAKEOVER);
    assert_false(leadership_may_send(fixture->leadership, 0, 0));
}

/* The takeover of an earlier epoch has no effect. */
static void test_an_old_takeover_is_ignored(void **state)
{
    struct fixture *fixture = *state;
    leadership_lead(fixture->leadership, 10);
    uint64_t old = fixture->token;
    leadership_deposed(fixture->leadership);
    leadership_lead(fixture->leadership, 20);
    const struct command_result result = {0};
    leadership_proposal_applied(fixture->leadership, old, &result, 20);
    assert_int_equal(fixture->pages, 0);
    apply_proposal(fixture, 0);
    assert_int_equal(fixture->pages, 1);
}

/* Meanwhile another node may have delivered the message. */
static void test_requests_of_an_earlier_epoch_are_not_sent(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    uint32_t old = fixture->epoch;
    assert_true(leadership_may_send(fixture->leadership, old, 1));
    leadership_deposed(fixture->leadership);
    take_over(fixture);
    assert_false(leadership_may_send(fixture->leadership, old, 1));
    assert_true(leadership_may_send(fixture->leadership, fixture->epoch, 1));
}

/* The lease had expired for a moment, for example because the process stood still: that is no
 * failure of the target, and uses no attempt. */
static void test_a_request_without_a_lease_is_sent_later(void **state)
{
    struct fixture *fixture = *state;
    struct pipeline_statistics now;
    take_over(fixture);
    publish(fixture, 1);
    grant(fixture);
    assert_int_equal(fixture->sends, 1);
    report(fixture, &fixture->sent, TARGET_NOT_SENT);
    fixture->lease = false;
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->sends, 1);
    fixture->lease = true;
    leadership_run(fixture->leadership, 2000);
    assert_int_equal(fixture->sends, 2);
    assert_int_equal(fixture->sent.attempt, 1);
    assert_false(fixture->sent.doubt);
    assert_int_equal(fixture->type, COMMAND_GRANT);
    assert_true(leadership_activity(fixture->leadership, 1, 2000, &now));
    assert_int_equal(now.in_flight, 1);
    assert_int_equal(now.circuit.failures, 0);
}

/* Its request may still wait for a connection. */
static void test_nothing_is_sent_for_a_deleted_publisher(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    add_publisher(fixture, 2, "http://s");
    take_over(fixture);
    assert_true(leadership_may_send(fixture->leadership, fixture->epoch, 1));
    command_id_encode(&entry, COMMAND_PUBLISHER_DELETE, 10, 1);
    apply(fixture, &entry, (struct command_result){.id = 1});
    assert_false(leadership_may_send(fixture->leadership, fixture->epoch, 1));
    assert_true(leadership_may_send(fixture->leadership, fixture->epoch, 2));
}

/* Nobody waits for their answers, which may take an hour. */
static void test_a_deposed_leader_cancels_its_requests(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    assert_int_equal(fixture->cancels, 0);
    fixture->cancelled = 1;
    leadership_deposed(fixture->leadership);
    assert_int_equal(fixture->cancels, 1);
    assert_int_equal(fixture->cancelled, 0);
}

static void test_a_page_is_read_again_after_an_error(void **state)
{
    struct fixture *fixture = *state;
    leadership_lead(fixture->leadership, 10);
    apply_proposal(fixture, 0);
    read_page(fixture, fixture->epoch, ERR_BUSY, NULL, 0);
    assert_int_equal(fixture->pages, 2);
    read_page(fixture, fixture->epoch - 1, 0, NULL, 0);
    assert_false(leadership_is_running(fixture->leadership));
    read_page(fixture, fixture->epoch, 0, NULL, 0);
    assert_true(leadership_is_running(fixture->leadership));
}

/* A retry, discard or replay after a page was read, and before its pipelines run: they read which
 * messages are due since then. */
static void test_a_decision_while_loading_is_not_missed(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    const struct command_decision decision = {.message_id = 1};
    struct pipeline_view view = {.publisher = {.id = 1}, .next = 2};
    leadership_lead(fixture->leadership, 10);
    apply_proposal(fixture, 0);
    command_decision_encode(&entry, COMMAND_RETRY, 10, &decision);
    apply(fixture, &entry, (struct command_result){.count = 1, .time_ms = 10});
    read_page(fixture, fixture->epoch, 0, &view, 1);
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->read.kind, READ_DUE);
}

static void apply_pause(struct fixture *fixture, bool paused)
{
    const struct command_pause pause = {.publisher_id = 1, .paused = paused};
    struct encoder entry = {0};
    command_pause_encode(&entry, 10, &pause);
    apply(fixture, &entry, (struct command_result){.id = 1, .time_ms = 10});
}

/* A request that has waited for a leader is applied just then. */
static void test_a_resume_before_the_pipeline_exists_ends_its_wait(void **state)
{
    struct fixture *fixture = *state;
    for (int is_loading = 0; is_loading <= 1; is_loading++) {
        struct pipeline_statistics now;
        struct pipeline_view view = {
            .publisher = {.id = 1, .topic_id = 1}, .next = 1, .throttled_until_ms = 60000};
        leadership_lead(fixture->leadership, 10);
        if (is_loading)
            apply_proposal(fixture, 0);
        apply_pause(fixture, false);
        if (!is_loading)
            apply_proposal(fixture, 0);
        read_page(fixture, fixture->epoch, 0, &view, 1);
        assert_true(leadership_activity(fixture->leadership, 1, 10, &now));
        assert_int_equal(now.throttled_until_ms, 0);
        leadership_deposed(fixture->leadership);
    }
}

static void test_a_pause_after_such_a_resume_holds(void **state)
{
    struct fixture *fixture = *state;
    struct pipeline_view view = {.publisher = {.id = 1, .topic_id = 1}, .next = 1};
    leadership_lead(fixture->leadership, 10);
    apply_proposal(fixture, 0);
    apply_pause(fixture, false);
    apply_pause(fixture, true);
    read_page(fixture, fixture->epoch, 0, &view, 1);
    publish(fixture, 1);
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->type, COMMAND_TAKEOVER);
}

/* An outage in the view of a page does not count for a target that was set since. */
static void test_a_new_target_while_loading_is_not_missed(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    struct pipeline_statistics now;
    struct pipeline_view view = {.publisher = {.id = 1, .topic_id = 1},
                                 .next = 1,
                                 .circuit = {.state = CIRCUIT_OPEN, .next_probe_ms = 1000000}};
    view.publisher.options = catalog_publisher(fixture->catalog, 1)->publisher.options;
    view.publisher.options.target = slice_text("http://r");
    struct command_publisher_update update = {.publisher_id = 1, .options = view.publisher.options};
    update.options.target = slice_text("http://new");
    leadership_lead(fixture->leadership, 10);
    apply_proposal(fixture, 0);
    command_publisher_update_encode(&entry, 10, &update);
    apply(fixture, &entry, (struct command_result){.id = 1, .time_ms = 10});
    read_page(fixture, fixture->epoch, 0, &view, 1);
    assert_true(leadership_activity(fixture->leadership, 1, 10, &now));
    assert_int_equal(now.circuit.state, CIRCUIT_CLOSED);
}

static int open_target(struct publisher_options *options, const struct seal_keys *keys,
                       struct arena *arena, struct error *error)
{
    (void)keys;
    (void)arena;
    (void)error;
    options->target = slice_text("http://r");
    return 0;
}

/* A page has the mask of a secret target, and the catalog the target itself. */
static void test_a_sealed_target_keeps_its_outage_after_a_change_while_loading(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    struct pipeline_statistics now;
    struct command_publisher_update update = {
        .publisher_id = 1, .options = catalog_publisher(fixture->catalog, 1)->publisher.options};
    struct pipeline_view view = {.publisher = {.id = 1, .topic_id = 1, .options = update.options},
                                 .opener = &(struct seal_opener){.open_publisher = open_target},
                                 .next = 1,
                                 .circuit = {.state = CIRCUIT_OPEN, .next_probe_ms = 1000000}};
    view.publisher.options.target = slice_text("http://r/***-0123456789ab");
    update.options.description = slice_text("new");
    leadership_lead(fixture->leadership, 10);
    apply_proposal(fixture, 0);
    command_publisher_update_encode(&entry, 10, &update);
    apply(fixture, &entry, (struct command_result){.id = 1, .time_ms = 10});
    read_page(fixture, fixture->epoch, 0, &view, 1);
    assert_true(leadership_activity(fixture->leadership, 1, 10, &now));
    assert_int_equal(now.circuit.state, CIRCUIT_OPEN);
}

/* A pipeline reads everything again after a decision, and a long replay makes dozens of steps a
 * second. */
static void test_a_replay_does_not_concern_others(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    const struct command_replay_step step = {.replay_id = 7, .from = 1};
    const struct command_decision decision = {.message_id = 1};
    add_publisher(fixture, 2, "http://s");
    take_over(fixture);
    leadership_run(fixture->leadership, 10);
    fixture->reads = 0;
    command_replay_step_encode(&entry, 10, &step);
    apply(fixture, &entry, (struct command_result){.count = 1, .id = 2, .time_ms = 10});
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->reads, 1);
    assert_int_equal(fixture->read.kind, READ_DUE);
    assert_int_equal(fixture->read.publisher_id, 2);
    /* Neither does a decision about another topic's message. */
    command_decision_encode(&entry, COMMAND_RETRY, 10, &decision);
    apply(fixture, &entry, (struct command_result){.count = 1, .topic_id = 2, .time_ms = 10});
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->reads, 1);
}

/* Discarding a scheduled message uses an id, which the next message would have got otherwise. */
static void test_ids_after_a_discarded_schedule(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    const struct command_decision decision = {.message_id = 1};
    take_over(fixture);
    publish(fixture, 1);
    command_decision_encode(&entry, COMMAND_DISCARD, 10, &decision);
    apply(fixture, &entry,
          (struct command_result){.count = 1, .id = 1, .position = 2, .topic_id = 1});
    assert_int_equal(catalog_next_id(fixture->catalog), 3);
    assert_int_equal(catalog_topic(fixture->catalog, 1)->last_position, 2);
    command_decision_encode(&entry, COMMAND_DISCARD, 10, &decision);
    apply(fixture, &entry, (struct command_result){.count = 1, .id = 1});
    assert_int_equal(catalog_next_id(fixture->catalog), 3);
    assert_true(command_takes_ids(COMMAND_DISCARD));
}

static void test_nothing_is_sent_without_a_lease(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    publish(fixture, 1);
    fixture->lease = false;
    leadership_run(fixture->leadership, 10);
    assert_int_not_equal(fixture->type, COMMAND_GRANT);
    assert_false(leadership_may_send(fixture->leadership, 0, 0));
    fixture->lease = true;
    leadership_run(fixture->leadership, 100);
    assert_int_equal(fixture->type, COMMAND_GRANT);
}

/* A request may outlive its epoch. Its result must not count for a request that the same node sends
 * later, under the same token. */
static void test_results_of_an_earlier_epoch_are_dropped(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    publish(fixture, 1);
    grant(fixture);
    assert_int_equal(fixture->sends, 1);
    struct delivery_send old = fixture->sent;
    leadership_deposed(fixture->leadership);
    take_over(fixture);
    report(fixture, &old, TARGET_ATTEMPTED);
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->read.kind, READ_FEED);
    struct feed_item item = {.position = 1, .message = {.topic_id = 1, .payload = slice_text("1")}};
    fixture->read.items = &item;
    fixture->read.item_count = 1;
    leadership_read_done(fixture->leadership, &fixture->read, 0, 10);
    grant(fixture);
    assert_int_equal(fixture->sends, 2);
    assert_int_equal(fixture->sent.token, old.token);
    report(fixture, &old, TARGET_ATTEMPTED);
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->type, COMMAND_GRANT);
    report(fixture, &fixture->sent, TARGET_ATTEMPTED);
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->type, COMMAND_OUTCOMES);
}

/* Some cached messages may have expired before the publisher was created: only the store knows
 * which ones it gets. */
static void test_a_new_publisher_reads_from_the_store(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    publish(fixture, 1);
    grant(fixture);
    fixture->type = 0;
    add_publisher(fixture, 2, "http://s");
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->type, 0);
    assert_int_equal(fixture->read.kind, READ_FEED);
    assert_int_equal(fixture->read.publisher_id, 2);
}

/* Filtering a large payload for each of a thousand publishers would delay the leader's
 * heartbeats. */
static void test_large_payloads_are_filtered_by_readers(void **state)
{
    struct fixture *fixture = *state;
    struct encoder entry = {0};
    enum { LARGE = 100 * 1000 };
    char *text = memory_new(LARGE);
    memset(text, '1', LARGE);
    struct command_publisher_update update = {
        .publisher_id = 1, .options = catalog_publisher(fixture->catalog, 1)->publisher.options};
    update.options.filter = slice_text("{\"payload\":{\"\":2}}");
    command_publisher_update_encode(&entry, 1, &update);
    apply(fixture, &entry, (struct command_result){.id = 1});
    take_over(fixture);
    publish(fixture, 1);
    leadership_run(fixture->leadership, 10);
    assert_int_equal(fixture->type, COMMAND_GRANT);
    apply_proposal(fixture, 0);
    fixture->type = 0;
    leadership_run(fixture->leadership, 10);
    fixture->type = 0;
    /* Neither before it is stored, nor after. */
    const struct message message = {.topic_id = 1, .payload = slice_of(text, LARGE)};
    struct command command;
    size_t begun = command_messages_begin(&entry, 20, 1);
    message_encode(&entry, &message);
    command_end(&entry, begun);
    struct slice rest = encoder_slice(&entry);
    assert_int_equal(command_next(&rest, &command), 0);
    leadership_grant_early(fixture->leadership, &command, 20);
    assert_int_equal(fixture->type, 0);
    apply(fixture, &entry, (struct command_result){.count = 1, .id = 2, .position = 2});
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->type, 0);
    assert_int_equal(fixture->read.kind, READ_FEED);
    delivery_read_close(&fixture->read);
    free(text);
}

/* Its message may have expired meanwhile. */
static void test_a_permit_from_a_doubted_clock_ends_when_the_clock_is_trusted(void **state)
{
    struct fixture *fixture = *state;
    take_over(fixture);
    leadership_trust_clock(fixture->leadership, 0);
    publish(fixture, 1);
    grant(fixture);
    const struct permit permit = fixture->sent.permit;
    assert_true(permit_is_valid(&permit, 10));
    leadership_trust_clock(fixture->leadership, 1000);
    leadership_run(fixture->leadership, 10);
    assert_false(permit_is_valid(&permit, 10));
    assert_int_equal(fixture->recalls, 1);
}

/* ---- Transfer ---- */

static void test_open_deliveries_end_first(void **state)
{
    struct fixture *fixture = *state;
    struct leadership_transfer transfer = {0};
    take_over(fixture);
    publish(fixture, 1);
    grant(fixture);
    assert_int_equal(leadership_transfer_begin(&transfer, fixture->leadership, 2, true, 1000), 0);
    assert_int_equal(fixture->recalls, 1); /* What has not gone out. */
    assert_int_equal(fixture->recalled, 0);
    assert_int_equal(leadership_transfer_begin(&transfer, fixture->leadership, 3, true, 1000),
                     ERR_BUSY);
    assert_false(leadership_transfer_is_due(&transfer, fixture->leadership, 500));
    publish(fixture, 2);
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->sends, 1);
    report(fixture, &fixture->sent, TARGET_ATTEMPTED);
    leadership_run(fixture->leadership, 20);
    assert_int_equal(fixture->type, COMMAND_OUTCOMES);
    assert_false(leadership_transfer_is_due(&transfer, fixture->leadership, 501));
    apply_proposal(fixture, 0);
    assert_true(leadership_transfer_is_due(&transfer, fixture->leadership, 502));
    assert_true(transfer.drained);
    assert_int_equal(transfer.successor, 2);
    assert_false(leadership_transfer_is_due(&transfer, fixture->leadership, 503));
}

static void test_draining_is_limited(void **state)
{
    struct fixture *fixture = *state;
    struct leadership_transfer transfer = {0};
    take_over(fixture);
    publish(fixture, 1);
    grant(fixture);
    assert_int_equal(leadership_transfer_begin(&transfer, fixture->leadership, 0, false, 1000), 0);
    assert_false(leadership_transfer_is_due(&transfer, fixture->leadership, 999));
    assert_true(leadership_transfer_is_due(&transfer, fixture->leadership, 1000));
    assert_false(transfer.drained);
}

/* No node took over: deliveries continue, even if no command is accepted at that moment. */
static void test_deliveries_continue_without_a_successor(void **state)
{
    struct fixture *fixture = *state;
    struct leadership_transfer transfer = {0};
    take_over(fixture);
    leadership_transfer_begin(&transfer, fixture->leadership, 0, true, 1000);
    assert_true(leadership_transfer_is_due(&transfer, fixture->leadership, 10));
    fixture->accepts = false;
    fixture->type = 0;
    leadership_transfer_end(&transfer, fixture->leadership, 20);
    assert_int_equal(fixture->type, COMMAND_TAKEOVER);
    fixture->accepts = true;
    apply_proposal(fixture, 0);
    read_page(fixture, fixture->epoch, 0, NULL, 0);
    publish(fixture, 1);
    grant(fixture);
    assert_int_equal(fixture->sends, 1);
}

#define WITH_LEADER(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LEADER(test_nothing_before_the_takeover_is_applied),
        WITH_LEADER(test_an_old_takeover_is_ignored),
        WITH_LEADER(test_requests_of_an_earlier_epoch_are_not_sent),
        WITH_LEADER(test_a_request_without_a_lease_is_sent_later),
        WITH_LEADER(test_nothing_is_sent_for_a_deleted_publisher),
        WITH_LEADER(test_a_deposed_leader_cancels_its_requests),
        WITH_LEADER(test_a_page_is_read_again_after_an_error),
        WITH_LEADER(test_a_decision_while_loading_is_not_missed),
        WITH_LEADER(test_a_resume_before_the_pipeline_exists_ends_its_wait),
        WITH_LEADER(test_a_pause_after_such_a_resume_holds),
        WITH_LEADER(test_a_new_target_while_loading_is_not_missed),
        WITH_LEADER(test_a_sealed_target_keeps_its_outage_after_a_change_while_loading),
        WITH_LEADER(test_a_replay_does_not_concern_others),
        WITH_LEADER(test_ids_after_a_discarded_schedule),
        WITH_LEADER(test_nothing_is_sent_without_a_lease),
        WITH_LEADER(test_results_of_an_earlier_epoch_are_dropped),
        WITH_LEADER(test_a_new_publisher_reads_from_the_store),
        WITH_LEADER(test_large_payloads_are_filtered_by_readers),
        WITH_LEADER(test_a_permit_from_a_doubted_clock_ends_when_the_clock_is_trusted),
        WITH_LEADER(test_open_deliveries_end_first),
        WITH_LEADER(test_draining_is_limited),
        WITH_LEADER(test_deliveries_continue_without_a_successor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
