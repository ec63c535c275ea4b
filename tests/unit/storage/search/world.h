/* world.h - a store with random messages, and its search index. */
#ifndef POSTOFFICE_TESTS_SEARCH_WORLD_H
#define POSTOFFICE_TESTS_SEARCH_WORLD_H

#include "tests/unit/storage/fixture.h"

#include "storage/search/index_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum {
    TOPICS = 3,
    FIRST_MS = 1000,
    TWIN = 87666,
    OTHER_TWIN = 89493,
};

struct world {
    struct fixture fixture;
    char index_directory[64];
    struct index *index;
    struct encoder entry;
    uint64_t random;
    uint64_t now_ms;
    uint64_t last_id;
    uint32_t more_bits;      /* Makes the parts of the index larger, from its next start on. */
    uint32_t topics[TOPICS]; /* Ids; 0: deleted. */
    uint32_t topic_count;    /* Ever. */
};

/* ---- The history ---- */

static inline uint32_t below(struct world *world, uint32_t limit)
{
    return random_below(&world->random, limit);
}

static inline void apply(struct world *world)
{
    uint32_t count;
    fixture_apply(&world->fixture, &world->entry, &count);
    if (below(world, 3) > 0) /* Several entries share a commit. */
        fixture_commit(&world->fixture);
    arena_close(&world->fixture.arena);
}

static inline void index_open_here(struct world *world)
{
    struct error error = {0};
    expect_ok(index_open(world->index_directory, FIXTURE_MAP_BYTES, &world->index, &error), &error);
    /* So that a short history has many parts, and merges them. */
    world->index->small.bits = 4 + world->more_bits;
    world->index->large.bits = 8 + world->more_bits / 2;
}

static inline void make_topic(struct world *world, uint32_t place)
{
    char name[16];
    struct command_publisher_create create = {.options = fixture_publisher("http://target/")};
    snprintf(name, sizeof name, "t%u", ++world->topic_count);
    struct topic_options topic = fixture_topic(name);
    struct encoder fields = {0};
    text_list_add(&fields, slice_text("/a"));
    if (place == 0)
        text_list_add(&fields, slice_text("/b/0"));
    if (place < 2)
        topic.indexed_fields = encoder_slice(&fields);
    command_topic_create_encode(&world->entry, world->now_ms, &topic);
    create.topic_id = world->topic_count;
    command_publisher_create_encode(&world->entry, world->now_ms, &create);
    apply(world);
    encoder_close(&fields);
    world->topics[place] = world->topic_count;
}

static inline void world_open(struct world *world, uint64_t seed)
{
    struct command_init init = {.id_space = 7};
    *world = (struct world){.random = seed, .now_ms = FIRST_MS};
    fixture_open(&world->fixture);
    fixture_make_directory(world->index_directory);
    command_init_encode(&world->entry, world->now_ms, &init);
    apply(world);
    for (uint32_t i = 0; i < TOPICS; i++)
        make_topic(world, i);
    index_open_here(world);
}

static inline void world_close(struct world *world)
{
    index_close(world->index);
    fixture_remove_directory(world->index_directory);
    encoder_close(&world->entry);
    fixture_close(&world->fixture);
}

static const char *const values[] = {"1", "\"1\"", "\"x\\u0041\"", "[1]", "null"};

/* Writes a value of the attribute `n`. One in forty is one of two that have the same hash. */
static inline void draw_number(struct world *world, char text[16])
{
    uint32_t number = below(world, 400);
    snprintf(text, 16, "%u", number < 390 ? number : number % 2 == 0 ? TWIN : OTHER_TWIN);
}

static inline void publish(struct world *world)
{
    uint32_t count = 1 + below(world, 30);
    world->now_ms += below(world, 50);
    size_t begun = command_messages_begin(&world->entry, world->now_ms, count);
    for (uint32_t i = 0; i < count; i++) {
        char payload[100];
        char number[16];
        struct encoder attributes = {0};
        draw_number(world, number);
        snprintf(payload, sizeof payload, "{\"a\":%s,\"b\":[%u],\"t\":\"w%u\"}",
                 values[below(world, 5)], below(world, 4), below(world, 9));
        if (below(world, 2) == 0)
            attribute_encode(&attributes, slice_text("kind"),
                             slice_text(below(world, 2) ? "a" : "b"));
        attribute_encode(&attributes, slice_text("n"), slice_text(number));
        struct message message = {.topic_id = world->topics[below(world, TOPICS)],
                                  .payload = slice_text(payload),
                                  .attributes = encoder_slice(&attributes)};
        if (below(world, 3) == 0)
            message.key = fixture_key_text((int)below(world, FIXTURE_KEYS));
        if (below(world, 9) == 0)
            message.schedule_ms = world->now_ms + below(world, 400);
        message_encode(&world->entry, &message);
        encoder_close(&attributes);
    }
    command_end(&world->entry, begun);
    apply(world);
}

/* ---- The index's life ---- */

static inline void step(struct world *world)
{
    struct error error = {0};
    bool more = true;
    while (more)
        expect_ok(index_step(world->index, world->fixture.store, &more, &error), &error);
}

static inline void sweep(struct world *world)
{
    struct error error = {0};
    bool more = true;
    while (more)
        expect_ok(index_sweep(world->index, world->fixture.store, &more, &error), &error);
}

static inline void index_path(const struct world *world, const char *name, char path[100])
{
    snprintf(path, 100, "%s/%s", world->index_directory, name);
}

/* As a crash of the machine leaves it: of another boot, and spoiled. */
static inline void crash(struct world *world)
{
    static const char text[] = "another boot";
    char path[100];
    index_close(world->index);
    index_path(world, "state", path);
    int fd = open(path, O_WRONLY | O_TRUNC);
    assert_true(write(fd, text, strlen(text)) > 0);
    close(fd);
    index_path(world, "data.mdb", path);
    fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, text, strlen(text), 4096 + 20), strlen(text));
    close(fd);
    index_open_here(world);
}

#endif
