#include "story.h"

#include "storage/db/block.h"
#include "storage/model/feature_level.h"

void story_begin(struct story *story, enum ordering ordering, enum poison on_poison)
{
    story_begin_at(story, FEATURE_LEVEL_KNOWN, ordering, on_poison);
}

void story_begin_at(struct story *story, uint32_t level, enum ordering ordering,
                    enum poison on_poison)
{
    struct topic_options topic = fixture_topic("orders");
    struct command_publisher_create create = {.topic_id = 1};
    uint32_t count;
    *story = (struct story){.options = fixture_publisher("http://a/")};
    fixture_open_at(&story->fixture, level);
    story->options.ordering = ordering;
    story->options.on_poison = on_poison;
    create.options = story->options;
    command_topic_create_encode(&story->entry, 1000, &topic);
    command_publisher_create_encode(&story->entry, 1000, &create);
    fixture_apply(&story->fixture, &story->entry, &count);
    assert_int_equal(count, 2);
}

void story_begin_all(struct story *story, uint32_t level)
{
    static const int keys[] = {0, 0, 1, -1};
    uint64_t open[] = {1, 3, 4};
    uint64_t parked[] = {2};
    uint32_t count;
    struct topic_options topic = fixture_topic("gone");
    struct command_publisher_create create = {.topic_id = 1,
                                              .options = fixture_publisher("http://gone/")};
    struct idempotency request = fixture_request("k", "body");
    struct command_topic_delete deletion = {.topic_id = 2};
    struct command_replay_start start = {.publisher_id = 1, .upto = 9, .any_state = true};
    struct command_release release = {.topic_id = 1, .upto_ms = 2000, .count_max = 9};
    struct token token = {.name = slice_text("app"), .role = ROLE_ADMIN};
    struct author author = {.who = slice_text("anonymous"), .request_id = slice_text("r-1")};
    story_begin_at(story, level, ORDERING_KEY, POISON_DEAD_LETTER);
    story_publish(story, keys, 4);
    story_grant(story, 1, 4, open, 3, parked, 1);
    story_outcome(story, 1500, 1, DELIVERY_RETRYING);
    story_outcome(story, 1500, 3, DELIVERY_DELIVERED);
    story_schedule(story, 1500, 9000, -1);
    story_schedule(story, 1500, 1600, -1);
    command_topic_create_encode(&story->entry, 2000, &topic);
    command_topic_delete_encode(&story->entry, 2000, &deletion);
    command_publisher_create_encode(&story->entry, 2000, &create);
    command_id_encode(&story->entry, COMMAND_PUBLISHER_DELETE, 2000, 2);
    command_release_encode(&story->entry, 2000, &release);
    command_replay_start_encode(&story->entry, 2000, &start);
    size_t token_at = story->entry.length;
    command_token_create_encode(&story->entry, 2000, &token);
    command_sign(&story->entry, token_at, &author);
    encode_messages_once(&story->entry, 2000, &request, 1, 1, "{}");
    struct command_result *results = fixture_apply(&story->fixture, &story->entry, &count);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(results[i].code, 0);
    fixture_commit(&story->fixture);
}

void story_add_link(struct story *story)
{
    struct encoder mark = {0};
    link_mark_encode(&mark, &(struct link_mark){.key = {1, 7, 1}, .revision = 1});
    size_t begun = command_messages_begin_linked(&story->entry, 2000, encoder_slice(&mark), 0);
    command_end(&story->entry, begun);
    assert_int_equal(fixture_apply_one(&story->fixture, &story->entry).code, 0);
    fixture_commit(&story->fixture);
    encoder_close(&mark);
}

void story_add_hint(struct story *story)
{
    struct command_level level = {.level = FEATURE_LEVEL_KEYS_BY_TIME, .version = slice_text("0")};
    struct idempotency request = fixture_request("hinted", "[]");
    uint32_t count;
    command_level_encode(&story->entry, 2000, &level);
    encode_messages_once(&story->entry, 2000, &request, 1, 0, "");
    fixture_apply(&story->fixture, &story->entry, &count);
    fixture_commit(&story->fixture);
}

void story_add_newest(struct story *story)
{
    char payload[RUN_CHUNK_BYTES + 1];
    struct command_level level = {.level = FEATURE_LEVEL_CHUNKS, .version = slice_text("0")};
    struct topic_options topic = fixture_topic("removed");
    struct command_topic_delete deletion = {.topic_id = 3};
    uint32_t count;
    memset(payload, '1', sizeof payload);
    payload[sizeof payload - 1] = 0;
    command_level_encode(&story->entry, 2000, &level);
    command_topic_create_encode(&story->entry, 2000, &topic);
    encode_messages(&story->entry, 2000, 3, 1, "{}");
    encode_messages(&story->entry, 2000, 1, 1, payload);
    fixture_apply(&story->fixture, &story->entry, &count);
    command_topic_delete_encode(&story->entry, 2000, &deletion);
    command_topic_purge_encode(&story->entry, 2000, 3, 1);
    fixture_apply(&story->fixture, &story->entry, &count);
    fixture_commit(&story->fixture);
}

void story_end(struct story *story)
{
    struct error error = {0};
    struct verify_report report;
    expect_ok(verify_all(story_look(story), &report, &error), &error);
    view_end(story->view);
    encoder_close(&story->entry);
    fixture_close(&story->fixture);
}

struct command_result story_tell(struct story *story)
{
    return fixture_apply_one(&story->fixture, &story->entry);
}

struct view *story_look(struct story *story)
{
    struct error error = {0};
    fixture_commit(&story->fixture);
    view_end(story->view);
    expect_ok(view_begin(story->fixture.store, &story->view, &error), &error);
    return story->view;
}

void story_reopen(struct story *story)
{
    view_end(story->view);
    story->view = NULL;
    fixture_commit(&story->fixture);
    fixture_reopen(&story->fixture);
}

struct arena *story_arena(struct story *story)
{
    return &story->fixture.arena;
}

/* ---- Commands ---- */

void story_publish(struct story *story, const int *keys, uint32_t count)
{
    size_t begun = command_messages_begin(&story->entry, 1000, count);
    for (uint32_t i = 0; i < count; i++) {
        struct message message = {.topic_id = 1, .payload = slice_text("{}")};
        if (keys[i] >= 0)
            message.key = fixture_key_text(keys[i]);
        message_encode(&story->entry, &message);
    }
    command_end(&story->entry, begun);
    assert_int_equal(story_tell(story).code, 0);
}

uint64_t story_schedule(struct story *story, uint64_t time_ms, uint64_t schedule_ms, int key)
{
    size_t begun = command_messages_begin(&story->entry, time_ms, 1);
    struct message message = {
        .topic_id = 1, .schedule_ms = schedule_ms, .payload = slice_text("{}")};
    if (key >= 0)
        message.key = fixture_key_text(key);
    message_encode(&story->entry, &message);
    command_end(&story->entry, begun);
    struct command_result result = story_tell(story);
    assert_int_equal(result.code, 0);
    return result.id;
}

static uint64_t key_at(struct story *story, uint64_t position)
{
    struct error error = {0};
    struct feed_item *items;
    uint32_t count;
    expect_ok(query_feed(story_look(story), 1, position, 1, SIZE_MAX, story_arena(story), &items,
                         &count, &error),
              &error);
    assert_int_equal(count, 1);
    return items[0].key;
}

int story_grant(struct story *story, uint64_t from, uint64_t upto, const uint64_t *open,
                uint32_t open_count, const uint64_t *parked, uint32_t parked_count)
{
    uint64_t open_keys[64];
    uint64_t parked_keys[64];
    assert_true(open_count <= 64 && parked_count <= 64);
    for (uint32_t i = 0; i < open_count; i++)
        open_keys[i] = key_at(story, open[i]);
    for (uint32_t i = 0; i < parked_count; i++)
        parked_keys[i] = key_at(story, parked[i]);
    struct command_grant grant = {.publisher_id = 1,
                                  .from = from,
                                  .upto = upto,
                                  .examined = (uint32_t)(upto - from + 1),
                                  .open_count = open_count,
                                  .open = open,
                                  .open_keys = open_keys,
                                  .parked_count = parked_count,
                                  .parked = parked,
                                  .parked_keys = parked_keys};
    command_grant_encode(&story->entry, 1000, &grant);
    return story_tell(story).code;
}

int story_unpark(struct story *story, int key, uint64_t from, uint64_t upto, uint32_t examined,
                 uint64_t open)
{
    struct command_unpark unpark = {.publisher_id = 1,
                                    .key = fixture_key(key),
                                    .from = from,
                                    .upto = upto,
                                    .examined = examined,
                                    .open_count = open != 0,
                                    .open = &open};
    command_unpark_encode(&story->entry, 1000, &unpark);
    return story_tell(story).code;
}

void story_outcome(struct story *story, uint64_t time_ms, uint64_t position,
                   enum delivery_state state)
{
    encode_outcome(&story->entry, time_ms, 1, position, state,
                   state == DELIVERY_DELIVERED ? 200 : 500, time_ms + 1000);
    assert_int_equal(story_tell(story).count, 1);
}

uint32_t story_intent(struct story *story, uint64_t time_ms, uint64_t position)
{
    encode_positions(&story->entry, COMMAND_INTENT, time_ms, 1, position);
    return story_tell(story).count;
}

int story_update(struct story *story, uint64_t time_ms, bool rotate)
{
    struct command_publisher_update update = {
        .publisher_id = 1, .rotate = rotate, .options = story->options};
    command_publisher_update_encode(&story->entry, time_ms, &update);
    return story_tell(story).code;
}

struct command_result story_decide(struct story *story, enum command_type type, uint64_t time_ms,
                                   uint64_t message_id)
{
    struct command_decision decision = {.message_id = message_id, .publisher_id = 1};
    command_decision_encode(&story->entry, type, time_ms, &decision);
    return story_tell(story);
}

/* ---- Questions ---- */

struct delivery story_delivery(struct story *story, uint64_t message_id)
{
    struct error error = {0};
    struct message_view message;
    expect_ok(query_message(story_look(story), message_id, story_arena(story), &message, &error),
              &error);
    assert_int_equal(message.delivery_count, 1);
    return message.deliveries[0];
}

struct publisher_view story_publisher(struct story *story)
{
    struct error error = {0};
    struct publisher_view publisher;
    expect_ok(query_publisher(story_look(story), 1, story_arena(story), &publisher, &error),
              &error);
    return publisher;
}

struct explain story_explain(struct story *story, uint64_t message_id, uint64_t now_ms)
{
    struct error error = {0};
    struct explain explain;
    expect_ok(query_explain(story_look(story), message_id, 1, now_ms, story_arena(story), &explain,
                            &error),
              &error);
    return explain;
}

uint64_t story_records(struct story *story)
{
    struct error error = {0};
    struct verify_report report;
    expect_ok(verify_all(story_look(story), &report, &error), &error);
    return report.records;
}

void story_add_former(struct story *story)
{
    struct command_level level = {.level = FEATURE_LEVEL_FORMER, .version = slice_text("0")};
    struct command_publisher_update update = {.publisher_id = 1, .options = story->options};
    uint32_t count;
    command_level_encode(&story->entry, 2000, &level);
    for (int named = 1; named >= 0; named--) {
        update.options.name = slice_text(named ? "crm" : "");
        command_publisher_update_encode(&story->entry, 2000, &update);
    }
    fixture_apply(&story->fixture, &story->entry, &count);
    fixture_commit(&story->fixture);
}

void story_add_tombstone(struct story *story)
{
    struct command_level level = {.level = FEATURE_LEVEL_TOMBSTONES, .version = slice_text("0")};
    uint32_t count;
    command_level_encode(&story->entry, 2000, &level);
    encode_messages(&story->entry, 2000, 1, 1, "{}");
    uint64_t id = fixture_apply(&story->fixture, &story->entry, &count)[1].id;
    const struct command_records erased = {
        .topic_id = 1, .kind = RECORDS_MESSAGES, .count = 1, .ids = &id};
    command_records_encode(&story->entry, COMMAND_ERASE, 2000, &erased);
    assert_int_equal(fixture_apply_one(&story->fixture, &story->entry).count, 1);
    fixture_commit(&story->fixture);
}

void story_add_blocks(struct story *story)
{
    struct command_level level = {.level = FEATURE_LEVEL_BLOCKS, .version = slice_text("0")};
    struct block_packer packer = {0};
    command_level_encode(&story->entry, 2000, &level);
    encode_messages(&story->entry, 2000, 1, 4, "{}");
    uint64_t id = fixture_apply(&story->fixture, &story->entry, &(uint32_t){0})[1].id;
    assert_int_equal(block_pack(&packer, slice_text("{}{}"), NULL), 0);
    const struct packed_block block = {2, encoder_slice(&packer.frame)};
    const struct command_pack pack = {id, id + 4, 2, (struct packed_block[]){block, block}};
    const struct command_records erased = {
        .topic_id = 1, .kind = RECORDS_MESSAGES, .count = 1, .ids = &id};
    command_pack_encode(&story->entry, 2000, &pack);
    command_records_encode(&story->entry, COMMAND_ERASE, 2000, &erased);
    assert_int_equal(fixture_apply(&story->fixture, &story->entry, &(uint32_t){0})[0].code, 0);
    fixture_commit(&story->fixture);
    block_packer_close(&packer);
}
