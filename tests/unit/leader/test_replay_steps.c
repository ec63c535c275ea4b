/* The size of a replay's steps. Finds a step that takes more than a full store has left. */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_step_on_a_full_store_fits_the_space_whatever_the_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
