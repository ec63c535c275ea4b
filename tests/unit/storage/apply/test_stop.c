/* What a discard, a cancel and an erasure do to open deliveries, scheduled messages and the selectors of
 * replays, and how that is stored. test_model.c tries their combinations. */
#include "tests/unit/storage/story.h"

#include "storage/query/query_replay.h"
#include "storage/tables/progress.h"

static const uint64_t all[] = {1, 2, 3};

/* Publishes three messages, the second with another key, and opens the first `open`. */
static void begin(struct story *story, uint32_t open)
{
    story_begin(story, ORDERING_NONE, POISON_DEAD_LETTER);
    story_publish(story, (const int[]){0, 1, 0}, 3);
    if (open > 0)
        assert_int_equal(story_grant(story, 1, open, all, open, NULL, 0), 0);
}

static struct command_result start(struct story *story, struct replay_request request)
{
    command_replay_start_encode(
        &story->entry, 2000,
        &(struct command_replay_start){
            .publisher_id = 1, .upto = UINT64_MAX, .detailed = true, .request = request});
    struct command_result result = story_tell(story);
    assert_int_equal(result.code, 0);
    return result;
}

static struct replay replay_of(struct story *story, uint32_t id)
{
    struct replay replay;
    assert_int_equal(query_replay(story_look(story), id, story_arena(story), &replay, NULL), 0);
    return replay;
}

/* Takes the replay through all that is left of its positions. Returns how many it has taken. */
static uint32_t step(struct story *story, uint32_t id)
{
    uint64_t positions[8];
    struct feed_item *items;
    const struct replay replay = replay_of(story, id);
    struct command_replay_step next = {
        .replay_id = id, .from = replay.cursor, .positions = positions};
    assert_int_equal(query_replay_feed(story_look(story), &replay, replay.cursor, 8, SIZE_MAX,
                                       story_arena(story), &items, &next.count, &next.upto, NULL),
                     0);
    for (uint32_t i = 0; i < next.count; i++)
        positions[i] = items[i].position;
    command_replay_step_encode(&story->entry, 3000, &next);
    const struct command_result result = story_tell(story);
    assert_int_equal(result.code, 0);
    return result.count;
}

/* ---- Open deliveries ---- */

static void test_a_discard_counts_its_requests_as_ambiguous_until_they_end(void **)
{
    struct story story;
    begin(&story, 3);
    assert_int_equal(
        start(&story, (struct replay_request){.action = REPLAY_DISCARD, .key = slice_text("k0")})
            .stop_count,
        2);
    assert_int_equal(step(&story, 1), 0);
    struct replay discard = replay_of(&story, 1);
    assert_true(discard.state == REPLAY_DONE && discard.done == 2 && discard.ambiguous == 2);
    story_outcome(&story, 4000, 1, DELIVERY_DELIVERED);
    story_outcome(&story, 4000, 2, DELIVERY_RETRYING);
    story_outcome(&story, 4000, 3, DELIVERY_DEAD);
    assert_int_equal(story_delivery(&story, 1).state, DELIVERY_DELIVERED);
    assert_int_equal(story_delivery(&story, 2).state, DELIVERY_RETRYING);
    assert_int_equal(story_delivery(&story, 3).state, DELIVERY_DISCARDED);
    discard = replay_of(&story, 1);
    assert_true(discard.delivered == 1 && discard.discarded == 1 && discard.ambiguous == 0);
    story_end(&story);
}

static void test_explain_names_the_discard_before_and_after_the_request_ends(void **)
{
    struct story story;
    begin(&story, 1);
    start(&story, (struct replay_request){.action = REPLAY_DISCARD});
    step(&story, 1);
    struct explain explain = story_explain(&story, 1, 3500);
    assert_int_equal(explain.reason, REASON_IN_FLIGHT);
    assert_int_equal(explain.delivery.stopped_ms, 2000);
    assert_true(explain.discard.cause == DISCARD_BY_REPLAY && explain.discard.replay_id == 1);
    story_outcome(&story, 4000, 1, DELIVERY_RETRYING);
    explain = story_explain(&story, 1, 4500);
    assert_int_equal(explain.reason, REASON_DISCARDED);
    assert_true(explain.discard.cause == DISCARD_BY_REPLAY && explain.discard.replay_id == 1);
    story_end(&story);
}

static void test_a_running_discard_stops_what_is_opened_after_a_restart(void **)
{
    struct story story;
    begin(&story, 0);
    start(&story, (struct replay_request){.action = REPLAY_DISCARD, .key = slice_text("k1")});
    story_reopen(&story);
    assert_int_equal(story_grant(&story, 1, 3, all, 3, NULL, 0), 0);
    for (uint64_t id = 1; id <= 3; id++)
        assert_int_equal(story_delivery(&story, id).stopped_ms != 0, id == 2);
    story_end(&story);
}

/* A resume cancels that discard, and the message must then still be retried. */
static void test_the_discard_of_an_abandoned_backlog_stops_no_request(void **)
{
    struct story story;
    begin(&story, 1);
    start(&story, (struct replay_request){.action = REPLAY_DISCARD, .during_pause_ms = 1});
    story_outcome(&story, 4000, 1, DELIVERY_RETRYING);
    assert_int_equal(story_delivery(&story, 1).state, DELIVERY_RETRYING);
    story_end(&story);
}

static void test_a_discard_does_not_take_what_is_retried_after_its_start(void **)
{
    struct story story;
    begin(&story, 3);
    story_outcome(&story, 1500, 2, DELIVERY_DEAD);
    story_outcome(&story, 1500, 3, DELIVERY_DEAD);
    start(&story, (struct replay_request){.action = REPLAY_DISCARD});
    assert_int_equal(story_decide(&story, COMMAND_RETRY, 2100, 1).count, 1);
    assert_int_equal(story_decide(&story, COMMAND_RETRY, 2100, 2).count, 1);
    story_outcome(&story, 2200, 1, DELIVERY_RETRYING);
    assert_int_equal(step(&story, 1), 1);
    for (uint64_t id = 1; id <= 3; id++)
        assert_int_equal(story_delivery(&story, id).state,
                         id == 3 ? DELIVERY_DISCARDED : DELIVERY_RETRYING);
    story_end(&story);
}

static void test_only_a_later_replay_of_the_discarded_undoes_a_stop(void **)
{
    const struct replay_request discarded = {.states = 1u << DELIVERY_DISCARDED};
    struct story story;
    begin(&story, 1);
    start(&story, discarded);
    assert_int_equal(story_decide(&story, COMMAND_DISCARD, 2000, 1).stop_count, 1);
    start(&story, (struct replay_request){.states = 1u << DELIVERY_DEAD});
    start(&story, discarded);
    for (uint32_t id = 1; id <= 3; id++) {
        assert_int_equal(step(&story, id), id == 3);
        assert_int_equal(story_delivery(&story, 1).stopped_ms == 0, id == 3);
    }
    story_end(&story);
}

/* ---- Scheduled messages ---- */

/* Takes the first discard through all scheduled messages, as the leader does. */
static void step_schedule(struct story *story)
{
    struct scheduled_slice slice;
    const struct replay discard = replay_of(story, 1);
    bool takes = discard.schedule.takes;
    assert_int_equal(
        query_scheduled_slice(story_look(story), &discard, 8, story_arena(story), &slice, NULL), 0);
    const struct command_records records = {
        .topic_id = 1,
        .count = takes ? slice.count : 0,
        .ids = slice.ids,
        .step = {1, takes ? 0 : slice.count, discard.schedule.cursor, slice.next}};
    for (int code = 0, i = 0; i < 2; i++, code = ERR_STALE) {
        command_records_encode(&story->entry, COMMAND_CANCEL, 3000, &records);
        assert_int_equal(story_tell(story).code, code);
    }
}

static void test_a_discard_takes_scheduled_messages_only_from_a_sole_publisher(void **)
{
    for (uint32_t publishers = 1; publishers <= 2; publishers++) {
        struct story story;
        bool takes = publishers == 1;
        begin(&story, 0);
        if (!takes) {
            command_publisher_create_encode(
                &story.entry, 1000,
                &(struct command_publisher_create){.topic_id = 1,
                                                   .options = fixture_publisher("http://other/")});
            assert_int_equal(story_tell(&story).code, 0);
        }
        uint64_t falls_due = story_schedule(&story, 1000, 2500, 0);
        uint64_t selected = story_schedule(&story, 1000, 9000, 0);
        uint64_t other_key = story_schedule(&story, 1000, 9000, 1);
        start(&story, (struct replay_request){.action = REPLAY_DISCARD,
                                              .states = 1u << DELIVERY_SCHEDULED,
                                              .key = slice_text("k0")});
        uint64_t later = story_schedule(&story, 2000, 9000, 0);
        command_release_encode(
            &story.entry, 2500,
            &(struct command_release){.topic_id = 1, .upto_ms = 2500, .count_max = 8});
        assert_int_equal(story_tell(&story).count, 1);
        step_schedule(&story);
        step(&story, 1);
        const struct replay discard = replay_of(&story, 1);
        assert_int_equal(discard.state, REPLAY_DONE);
        assert_int_equal(discard.discarded, takes ? 2 : 0);
        assert_int_equal(discard.schedule.left, takes ? 0 : 1);
        assert_int_equal(story_publisher(&story).counts.discarded, takes ? 2 : 0);
        if (takes) {
            assert_int_equal(story_delivery(&story, falls_due).state, DELIVERY_DISCARDED);
            assert_int_equal(story_delivery(&story, selected).state, DELIVERY_DISCARDED);
            assert_int_equal(story_delivery(&story, other_key).state, DELIVERY_SCHEDULED);
            assert_int_equal(story_delivery(&story, later).state, DELIVERY_SCHEDULED);
        }
        story_end(&story);
    }
}

/* ---- Erasures ---- */

static void test_an_erasure_masks_a_replays_text_once_that_is_not_needed(void **)
{
    struct story story;
    struct traces traces = {
        .topic = &(struct topic){.id = 1}, .key = slice_text("k1"), .kind = RECORDS_REPLAYS};
    begin(&story, 0);
    start(&story, (struct replay_request){.action = REPLAY_DISCARD, .text = slice_text("Ann")});
    start(&story, (struct replay_request){.action = REPLAY_DISCARD, .text = slice_text("Bob")});
    step(&story, 1);
    assert_int_equal(query_traces(story_look(&story), &traces, NULL), 0);
    assert_true(traces.count == 2 && traces.are_texts);
    command_records_encode(
        &story.entry, COMMAND_ERASE, 3000,
        &(struct command_records){
            .topic_id = 1, .kind = RECORDS_REPLAY_TEXTS, .count = traces.count, .ids = traces.ids});
    assert_int_equal(story_tell(&story).code, 0);
    assert_true(slice_is(replay_of(&story, 1).request.text, SECRET_MASK));
    assert_true(slice_is(replay_of(&story, 2).request.text, "Bob"));
    assert_true(replay_of(&story, 2).request.is_erased);
    step(&story, 2);
    assert_true(slice_is(replay_of(&story, 2).request.text, SECRET_MASK));
    story_end(&story);
}

/* ---- Formats ---- */

static void assert_end(const struct encoder *out, const char *end, size_t length)
{
    assert_memory_equal(out->data + out->length - length, end, length);
}

static void test_the_marks_of_an_open_position_are_frozen(void **)
{
    struct encoder out = {};
    struct open_position open = {.position = 7, .attempt = 1};
    struct progress progress = {.next = 8, .open = &open, .open_count = 1};
    progress_encode(&out, &progress);
    assert_end(&out, "\7\0\0\0\0\0\0\0\1\0\0\0\0", 13);
    open.discarded_ms = 2;
    open.cancelled_id = 3;
    open.outranks = 4;
    open.is_counted = true;
    out.length = 0;
    progress_encode(&out, &progress);
    assert_end(&out, "\1\0\0\0\x10\2\0\0\0\0\0\0\0\3\0\0\0\4\0\0\0\1", 22);
    assert_int_equal(progress_decode(encoder_slice(&out), &progress), 0);
    open = progress.open[0];
    assert_true(open.discarded_ms == 2 && open.cancelled_id == 3 && open.outranks == 4 &&
                open.is_counted);
    progress_close(&progress);
    encoder_close(&out);
}

static void test_the_schedule_of_a_discard_is_frozen(void **)
{
    struct encoder out = {};
    struct replay replay = {.detailed = true,
                            .request = {.action = REPLAY_DISCARD,
                                        .states = 1u << DELIVERY_SCHEDULED,
                                        .is_erased = true},
                            .discarded = 5,
                            .schedule = {.cursor = 2, .due_from = 3, .takes = true, .left = 4}};
    replay_row_encode(&out, &replay);
    assert_end(&out, "\5\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\1\4\0\0\0\0\0\0\0", 33);
    assert_int_equal(replay_row_decode(1, encoder_slice(&out), &replay), 0);
    assert_true(replay.schedule.cursor == 2 && replay.schedule.due_from == 3 &&
                replay.schedule.takes && replay.schedule.left == 4 && replay.request.is_erased);
    encoder_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_discard_counts_its_requests_as_ambiguous_until_they_end),
        cmocka_unit_test(test_explain_names_the_discard_before_and_after_the_request_ends),
        cmocka_unit_test(test_a_running_discard_stops_what_is_opened_after_a_restart),
        cmocka_unit_test(test_a_discard_does_not_take_what_is_retried_after_its_start),
        cmocka_unit_test(test_only_a_later_replay_of_the_discarded_undoes_a_stop),
        cmocka_unit_test(test_a_discard_takes_scheduled_messages_only_from_a_sole_publisher),
        cmocka_unit_test(test_an_erasure_masks_a_replays_text_once_that_is_not_needed),
        cmocka_unit_test(test_the_marks_of_an_open_position_are_frozen),
        cmocka_unit_test(test_the_schedule_of_a_discard_is_frozen),
        cmocka_unit_test(test_the_discard_of_an_abandoned_backlog_stops_no_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
