/* Tests a change that comes after a new key was chosen, and before the sweep has resealed its record.
 * On real nodes that time is too short to hit. */
#include "src/leader/sealer.h"

#include "storage/model/seal.h"
#include "tests/unit/storage/fixture.h"

#define OLD_ORIGIN "http://me:old@origin.example/"
#define NEW_ORIGIN "http://me:new@origin.example/"

enum { NONE, FIRST, SECOND, KEY_IDS, NOW_MS = 1000 };

static struct seal_keys keys = {.all = {{FIRST, {1}, {0}}, {SECOND, {2}, {0}}}, .count = 2};
static struct fixture fixture;
static struct encoder entry;

static struct command_result apply(void)
{
    return fixture_apply_one(&fixture, &entry);
}

static struct catalog *load_catalog(void)
{
    struct catalog *catalog = catalog_new();
    struct view *view;
    fixture_commit(&fixture);
    assert_int_equal(view_begin(fixture.store, &view, NULL), 0);
    assert_int_equal(catalog_load(catalog, view, NULL), 0);
    view_end(view);
    return catalog;
}

/* The fixture's store has no keys, so its catalog has sealed options. */
static struct topic_options opened(const struct catalog *catalog, uint32_t id)
{
    struct topic_options options = catalog_topic(catalog, id)->options;
    assert_int_equal(topic_options_open(&options, &keys, &fixture.arena, NULL), 0);
    return options;
}

static uint32_t create_topic(uint64_t key_id)
{
    struct topic_options options = fixture_topic("orders");
    options.origin_host = slice_text(OLD_ORIGIN);
    topic_options_seal(&options, seal_keys_find(&keys, key_id), &fixture.arena);
    command_topic_create_encode(&entry, NOW_MS, &options);
    return (uint32_t)apply().id;
}

static void change_amid_rotation(uint64_t from, uint64_t to)
{
    fixture_open(&fixture);
    uint32_t id = create_topic(from);
    command_seal_key_encode(&entry, NOW_MS, &to);
    assert_int_equal(apply().code, 0);

    struct catalog *catalog = load_catalog();
    const struct sealer sealer = {.keys = &keys, .catalog = catalog};
    const struct topic_options stored = opened(catalog, id);
    struct command_topic_update change = {.topic_id = id, .options = stored}, reseal = change;
    change.options.origin_host = slice_text(NEW_ORIGIN);
    sealer_prepare_topic(&sealer, &stored, &change, &fixture.arena);
    command_topic_update_encode(&entry, NOW_MS, &change);
    assert_int_equal(apply().code, 0);
    /* The sweep has not seen the change. */
    topic_options_seal(&reseal.options, sealer_key(&sealer), &fixture.arena);
    command_topic_reseal_encode(&entry, NOW_MS, &reseal);
    (void)apply();
    catalog_free(catalog);

    catalog = load_catalog();
    assert_int_equal(catalog_topic(catalog, id)->options.sealed_by, to);
    assert_true(slice_is(opened(catalog, id).origin_host, NEW_ORIGIN));
    catalog_free(catalog);
    encoder_close(&entry);
    fixture_close(&fixture);
}

static void test_a_change_gets_the_new_key_and_no_reseal_undoes_it(void **state)
{
    (void)state;
    for (uint64_t from = NONE; from < KEY_IDS; from++)
        for (uint64_t to = NONE; to < KEY_IDS; to++)
            if (from != to)
                change_amid_rotation(from, to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_change_gets_the_new_key_and_no_reseal_undoes_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
