/* The commands that a test gives, as a user or as a leader's maintenance would. */
#include "world_internal.h"

#include "storage/query/query_replay.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

uint32_t world_topic(struct world *world)
{
    char name[16];
    snprintf(name, sizeof name, "t%u", ++world->topics);
    struct topic_options options = {.name = slice_text(name), .origin_host = slice_text("h")};
    struct encoder command = {0};
    command_topic_create_encode(&command, world->now_ms, &options);
    struct command_result result = world_command_now(world, &command);
    assert_int_equal(result.code, 0);
    scheduler_add_topic(world->scheduler, (uint32_t)result.id, options.name, 0);
    return (uint32_t)result.id;
}

static struct publisher_options options_of(struct world *world,
                                           const struct publisher_options *from)
{
    struct publisher_options options = *from;
    char target[32];
    snprintf(target, sizeof target, "http://r/%u", world->publishers + 1);
    if (options.target.length == 0)
        options.target = arena_copy(&world->texts, slice_text(target));
    if (options.type != PUBLISHER_PUBSUB) {
        options.type = PUBLISHER_HTTP;
        options.chunk_size = options.batch == BATCH_NONE ? 100 : options.chunk_size;
    }
    options.timeout_seconds = options.timeout_seconds == 0 ? 1 : options.timeout_seconds;
    options.retry_seconds = options.retry_seconds == 0 ? 1 : options.retry_seconds;
    options.retry_seconds_max = options.retry_seconds_max == 0 ? 4 : options.retry_seconds_max;
    options.max_in_flight = options.max_in_flight == 0 ? 4 : options.max_in_flight;
    options.max_attempts = options.max_attempts == 0 ? 1000000 : options.max_attempts;
    return options;
}

uint32_t world_publisher_with(struct world *world, uint32_t topic_id,
                              const struct publisher_options *options)
{
    struct command_publisher_create create = {.topic_id = topic_id,
                                              .options = options_of(world, options)};
    struct encoder command = {0};
    command_publisher_create_encode(&command, world->now_ms, &create);
    struct command_result result = world_command_now(world, &command);
    assert_int_equal(result.code, 0);
    struct pipeline_view view = {
        .publisher = {.id = (uint32_t)result.id, .topic_id = topic_id, .options = create.options},
        .next = result.position};
    world->publishers = (uint32_t)result.id;
    assert_true(world->publishers < WORLD_PUBLISHERS);
    world->max_in_flight[result.id] = create.options.max_in_flight;
    world->options[result.id] = create.options;
    world->start[result.id] = result.position;
    scheduler_add_publisher(world->scheduler, &view);
    return (uint32_t)result.id;
}

uint32_t world_publisher(struct world *world, uint32_t topic_id, uint32_t max_in_flight,
                         uint32_t max_attempts)
{
    struct publisher_options options = {.max_in_flight = max_in_flight,
                                        .max_attempts = max_attempts};
    return world_publisher_with(world, topic_id, &options);
}

void world_update(struct world *world, uint32_t publisher_id,
                  const struct publisher_options *options)
{
    struct command_publisher_update update = {.publisher_id = publisher_id,
                                              .options = options_of(world, options)};
    struct encoder command = {0};
    command_publisher_update_encode(&command, world->now_ms, &update);
    assert_int_equal(world_command_now(world, &command).code, 0);
    world->options[publisher_id] = update.options;
    world->max_in_flight[publisher_id] = update.options.max_in_flight;
}

void world_decide(struct world *world, enum command_type type, uint32_t publisher_id,
                  uint64_t position)
{
    struct command_decision decision = {.message_id = position, .publisher_id = publisher_id};
    struct encoder command = {0};
    command_decision_encode(&command, type, world->now_ms, &decision);
    if (world_command_now(world, &command).code == 0)
        world->seen[publisher_id][position].redriven = true;
}

void world_replay(struct world *world, uint32_t publisher_id, uint64_t upto)
{
    enum { STEP = 100 };
    const struct command_replay_start start = {
        .publisher_id = publisher_id, .from = 1, .upto = upto, .any_state = true};
    struct encoder command = {0};
    uint64_t positions[STEP];
    command_replay_start_encode(&command, world->now_ms, &start);
    struct command_result started = world_command_now(world, &command);
    assert_int_equal(started.code, 0);
    for (uint64_t from = 1; from <= upto; from += STEP) {
        struct command_replay_step step = {
            .replay_id = (uint32_t)started.id, .from = from, .positions = positions};
        for (; step.count < STEP && from + step.count <= upto; step.count++) {
            step.upto = positions[step.count] = from + step.count;
            world->seen[publisher_id][step.upto].redriven = true;
        }
        command = (struct encoder){0};
        command_replay_step_encode(&command, world->now_ms, &step);
        assert_int_equal(world_command_now(world, &command).code, 0);
    }
}

static bool step_replay(struct world *world, uint32_t replay_id, uint32_t most, struct arena *arena)
{
    uint64_t *positions = arena_take(arena, most * sizeof *positions);
    struct command_replay_step step = {.replay_id = replay_id, .positions = positions};
    struct replay replay;
    struct feed_item *items = NULL;
    struct view *view = world_view(world);
    assert_int_equal(query_replay(view, replay_id, arena, &replay, NULL), 0);
    bool selects = replay_is_selecting(&replay);
    if (selects)
        assert_int_equal(query_replay_feed(view, &replay, replay.cursor, most, SIZE_MAX, arena,
                                           &items, &step.count, &step.upto, NULL),
                         0);
    view_end(view);
    if (!selects || step.upto < replay.cursor)
        return selects;
    step.from = replay.cursor;
    for (uint32_t i = 0; i < step.count; i++) {
        positions[i] = items[i].position;
        world->seen[replay.publisher_id][positions[i]].redriven = true;
    }
    struct encoder command = {0};
    command_replay_step_encode(&command, world->now_ms, &step);
    assert_int_equal(world_command_now(world, &command).code, 0);
    return true;
}

bool world_replay_step(struct world *world, uint32_t replay_id, uint32_t most)
{
    struct arena arena = {0};
    bool selects = step_replay(world, replay_id, most, &arena);
    arena_close(&arena);
    return selects;
}

uint32_t world_replay_start(struct world *world, uint32_t publisher_id,
                            struct replay_request request)
{
    struct command_replay_start start = {.publisher_id = publisher_id,
                                         .from = 1,
                                         .upto = world->position_last,
                                         .detailed = true,
                                         .request = request};
    struct encoder command = {0};
    replay_request_complete(&start.request);
    command_replay_start_encode(&command, world->now_ms, &start);
    struct command_result started = world_command_now(world, &command);
    assert_int_equal(started.code, 0);
    return (uint32_t)started.id;
}

enum keys { NO_KEYS, RANDOM_KEYS, EACH_KEY };

static void publish(struct world *world, uint32_t topic_id, uint32_t count, enum keys keys)
{
    struct encoder command = {0};
    uint64_t first = world->position_last + 1;
    assert_true(first + count < WORLD_MESSAGES);
    struct slice payload = world->payload.length != 0 ? world->payload : slice_text("{\"a\":1}");
    size_t begun = command_messages_begin(&command, world->now_ms, count);
    for (uint32_t i = 0; i < count; i++) {
        struct encoder attributes = {0};
        char key[16] = "";
        bool wanted = world_random(world, 3) == 0;
        if (keys == EACH_KEY)
            snprintf(key, sizeof key, "k%u", i);
        if (keys == RANDOM_KEYS && world_random(world, 8) != 0)
            snprintf(key, sizeof key, "k%llu", (unsigned long long)world_random(world, 5));
        attribute_encode(&attributes, slice_text("kind"), slice_text(wanted ? "a" : "b"));
        struct message message = {.topic_id = topic_id,
                                  .key = slice_text(key),
                                  .attributes = encoder_slice(&attributes),
                                  .payload = payload};
        message_encode(&command, &message);
        world->messages[first + i].key = key_hash(message.key);
        world->messages[first + i].topic = topic_id;
        world->messages[first + i].wanted = wanted;
        encoder_close(&attributes);
    }
    command_end(&command, begun);
    world_command_now(world, &command);
    assert_int_equal(world->position_last, first + count - 1);
}

void world_schedule(struct world *world, uint32_t topic_id, uint64_t due_ms)
{
    struct encoder command = {0};
    size_t begun = command_messages_begin(&command, world->now_ms, 1);
    struct message message = {
        .topic_id = topic_id, .schedule_ms = due_ms, .payload = slice_text("1")};
    message_encode(&command, &message);
    command_end(&command, begun);
    world_command_now(world, &command);
    uint32_t place = world->scheduled++;
    assert_true(world->scheduled <= WORLD_SCHEDULED);
    for (; place > world->released && world->due_ms[place - 1] > due_ms; place--)
        world->due_ms[place] = world->due_ms[place - 1];
    world->due_ms[place] = due_ms;
}

void world_publish(struct world *world, uint32_t topic_id, uint32_t count)
{
    publish(world, topic_id, count, NO_KEYS);
}

void world_publish_keyed(struct world *world, uint32_t topic_id, uint32_t count)
{
    publish(world, topic_id, count, RANDOM_KEYS);
}

void world_publish_each_key(struct world *world, uint32_t topic_id, uint32_t count)
{
    publish(world, topic_id, count, EACH_KEY);
}

void world_pause(struct world *world, uint32_t publisher_id, bool paused)
{
    struct command_pause pause = {
        .publisher_id = publisher_id, .paused = paused, .reason = slice_text(paused ? "test" : "")};
    struct encoder command = {0};
    command_pause_encode(&command, world->now_ms, &pause);
    world_append(world, encoder_slice(&command), 0);
    encoder_close(&command);
}

void world_delete(struct world *world, uint32_t publisher_id)
{
    struct encoder command = {0};
    command_id_encode(&command, COMMAND_PUBLISHER_DELETE, world->now_ms, publisher_id);
    world_append(world, encoder_slice(&command), 0);
    encoder_close(&command);
}
