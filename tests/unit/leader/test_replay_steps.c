/* A replay's steps on a full store. Finds a step that takes more space than is left, and a replay
 * that sends what a later discard has stopped. */
#include "tests/unit/storage/story.h"

#include "base/bounds.h"
#include "src/leader/maintenance_steps.h"
#include "storage/model/feature_level.h"

enum { LETTERS = 50 };

/* Returns how many dead letters the first step of their replay queues. */
static uint32_t queued_by(enum ordering ordering, struct maintenance_step step)
{
    const struct command_replay_start start = {.publisher_id = 1,
                                               .from = 1,
                                               .upto = LETTERS,
                                               .detailed = true,
                                               .request.states = 1u << DELIVERY_DEAD};
    struct story story;
    story_begin(&story, ordering, POISON_DEAD_LETTER);
    for (uint64_t position = 1; position <= LETTERS; position++) {
        story_publish(&story, &(int){0}, 1);
        assert_int_equal(story_grant(&story, position, position, &position, 1, NULL, 0), 0);
        story_outcome(&story, 1500, position, DELIVERY_DEAD);
    }
    command_replay_start_encode(&story.entry, 2000, &start);
    assert_int_equal(story_tell(&story).code, 0);
    step.now_ms = 2000;
    assert_int_equal(maintenance_find_replay(&step, story_look(&story), story_arena(&story), NULL),
                     0);
    uint32_t count = fixture_apply_one(&story.fixture, &step.commands).count;
    encoder_close(&step.commands);
    story_end(&story);
    return count;
}

static void test_a_step_on_a_full_store_fits_the_space_whatever_the_order(void **state)
{
    const struct maintenance_step full = {.full = true,
                                          .left_bytes = BOUND_SPACE_DELIVERY_BYTES + 100 * 1024};
    (void)state;
    uint32_t fitting = queued_by(ORDERING_NONE, full);
    assert_in_range(fitting, 1, LETTERS - 1);
    assert_int_equal(queued_by(ORDERING_KEY, full), fitting);
    assert_int_equal(queued_by(ORDERING_STRICT, full), fitting);
    assert_int_equal(queued_by(ORDERING_STRICT, (struct maintenance_step){0}), LETTERS);
}

/* Takes steps until no replay can go on. */
static void run_steps(struct story *story, struct maintenance_step step)
{
    step.now_ms = 2000;
    do {
        step.commands.length = 0;
        assert_int_equal(
            maintenance_find_replay(&step, story_look(story), story_arena(story), nullptr), 0);
        if (step.commands.length > 0) {
            encoder_bytes(&story->entry, encoder_slice(&step.commands));
            assert_int_equal(story_tell(story).code, 0);
        }
    } while (step.commands.length > 0);
    encoder_close(&step.commands);
}

/* Replays six delivered messages, and then starts the discard. Returns those that wait in the end,
 * as a bit for each position. */
static unsigned left_by(const struct command_replay_start *discard, struct maintenance_step first)
{
    const struct command_replay_start all = {
        .publisher_id = 1, .from = 1, .upto = 6, .detailed = true};
    struct story story;
    unsigned waiting = 0;
    story_begin(&story, ORDERING_NONE, POISON_DEAD_LETTER);
    for (uint64_t position = 1; position <= 6; position++) {
        story_publish(&story, &(int){(int)position % 2}, 1);
        assert_int_equal(story_grant(&story, position, position, &position, 1, nullptr, 0), 0);
        story_outcome(&story, 1500, position, DELIVERY_DELIVERED);
    }
    command_replay_start_encode(&story.entry, 2000, &all);
    assert_int_equal(story_tell(&story).code, 0);
    command_replay_start_encode(&story.entry, 2000, discard);
    assert_int_equal(story_tell(&story).code, 0);
    run_steps(&story, first);
    run_steps(&story, (struct maintenance_step){});
    for (unsigned id = 1; id <= 6; id++)
        waiting |= story_delivery(&story, id).state == DELIVERY_RETRYING ? 1u << id : 0;
    story_end(&story);
    return waiting;
}

static void test_a_discard_stops_the_same_messages_if_the_replay_has_waited(void **state)
{
    const struct {
        struct command_replay_start discard;
        unsigned left;
    } cases[] = {
        {{.from = 1, .upto = 6}, 0},
        {{.from = 3, .upto = 5}, 0b1000110},
        {{.from = 1, .upto = 6, .request.key = fixture_key_text(0)}, 0b0101010},
        {{.from = 1, .upto = 6, .request.states = 1u << DELIVERY_DEAD}, 0b1111110},
        {{.from = 1, .upto = 6, .request.failure.status = 500}, 0b1111110},
        {{.from = 1, .upto = 6, .filter = slice_text("{\"attributes\": {\"no\": \"such\"}}")},
         0b1111110},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct command_replay_start discard = cases[i].discard;
        discard.publisher_id = 1;
        discard.detailed = true;
        discard.request.action = REPLAY_DISCARD;
        assert_int_equal(left_by(&discard, (struct maintenance_step){}), cases[i].left);
        assert_int_equal(left_by(&discard, (struct maintenance_step){.held = true}), cases[i].left);
    }
}

/* A discard may use more of a full store than a replay of dead letters. */
static void test_a_discard_does_not_wait_for_dead_letters_that_lack_space(void **)
{
    struct command_replay_start start = {.publisher_id = 1,
                                         .from = 1,
                                         .upto = 3,
                                         .detailed = true,
                                         .request.states = 1u << DELIVERY_DEAD};
    struct story story;
    story_begin(&story, ORDERING_NONE, POISON_DEAD_LETTER);
    for (uint64_t position = 1; position <= 3; position++) {
        story_publish(&story, &(int){0}, 1);
        assert_int_equal(story_grant(&story, position, position, &position, 1, nullptr, 0), 0);
        story_outcome(&story, 1500, position, position < 3 ? DELIVERY_DEAD : DELIVERY_RETRYING);
    }
    command_replay_start_encode(&story.entry, 2000, &start);
    assert_int_equal(story_tell(&story).code, 0);
    start.from = 2;
    start.request.action = REPLAY_DISCARD;
    start.request.states = 1u << DELIVERY_RETRYING;
    command_replay_start_encode(&story.entry, 2000, &start);
    assert_int_equal(story_tell(&story).code, 0);
    run_steps(&story,
              (struct maintenance_step){.full = true, .left_bytes = BOUND_SPACE_DELIVERY_BYTES});
    assert_int_equal(story_delivery(&story, 3).state, DELIVERY_DISCARDED);
    run_steps(&story, (struct maintenance_step){});
    assert_int_equal(story_delivery(&story, 1).state, DELIVERY_RETRYING);
    assert_int_equal(story_delivery(&story, 2).state, DELIVERY_DEAD);
    story_end(&story);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_step_on_a_full_store_fits_the_space_whatever_the_order),
        cmocka_unit_test(test_a_discard_stops_the_same_messages_if_the_replay_has_waited),
        cmocka_unit_test(test_a_discard_does_not_wait_for_dead_letters_that_lack_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
