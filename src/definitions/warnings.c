#include "warnings.h"

#include "base/clock.h"
#include "http/json/request_body.h"
#include "http/routes/publisher_advice.h"
#include "http/routes/publisher_futility.h"

#include <stdlib.h>

static struct slice text_in(struct arena *arena, const json_t *value)
{
    char *text = json_tree_text(value);
    struct slice kept = arena_copy(arena, slice_text(text));
    free(text);
    return kept;
}

/* The parser objects to the masks in a topic as the API shows it, but reads all other options. */
static struct topic_options topic_of(const struct plan *plan, const struct definition *entry,
                                     struct arena *arena)
{
    const char *name = json_string_value(json_object_get(entry->state, "topic"));
    struct problem ignored = {0};
    struct topic_options topic;
    request_body_topic(text_in(arena, json_object_get(plan->topics, name)), arena, &ignored,
                       &topic);
    return topic;
}

static struct slice member_of(const json_t *object, const char *name)
{
    return slice_text(json_string_value(json_object_get(object, name)));
}

static struct event_types event_types_of(const json_t *session, struct arena *arena)
{
    const json_t *list = json_object_get(session, "event_types");
    struct event_types types = {.count = (uint32_t)json_array_size(list)};
    types.all = arena_take(arena, (types.count + 1) * sizeof *types.all);
    for (uint32_t i = 0; i < types.count; i++)
        types.all[i] = (struct listed_type){.name = member_of(json_array_get(list, i), "name")};
    return types;
}

/* Returns the set of options that the change gives. */
static uint64_t read_options(const struct change *change, struct arena *arena,
                             struct problem *problem, struct publisher_options *ret)
{
    struct backend_publisher_create create;
    struct backend_publisher_change patch;
    struct slice body = text_in(arena, change->body);
    if (change->kind == CHANGE_CREATE) {
        request_body_publisher(body, arena, problem, &create);
        *ret = create.options;
        return UINT64_MAX;
    }
    request_body_publisher_change(body, arena, problem, &patch);
    *ret = patch.options;
    return patch.given;
}

char *warnings_futility(const struct plan *plan, const struct change *change)
{
    struct arena arena = {0};
    struct problem ignored = {0}, problem = {0};
    struct publisher_options options;
    struct encoder text = {0};
    const struct topic_options topic = topic_of(plan, change->entry, &arena);
    (void)read_options(change, &arena, &ignored, &options);
    /* These may be sent unchanged, which only the node can tell. */
    if (change->kind != CHANGE_CREATE)
        options.headers = options.target = slice_of(NULL, 0);
    publisher_refuse_futile(&options, NULL, &topic, clock_wall_ms(), &problem);
    if (problem.error_count > 0)
        encoder_print(&text, "%s: %s", problem.errors[0].field, problem.errors[0].text);
    char *refusal = text.length > 0 ? strdup(encoder_text(&text)) : NULL;
    encoder_close(&text);
    arena_close(&arena);
    return refusal;
}

json_t *warnings_of_change(const struct plan *plan, const struct change *change,
                           const json_t *session)
{
    struct arena arena = {0};
    struct problem problem = {0};
    const struct event_types types = event_types_of(session, &arena);
    const struct advice_context context = {.topic = topic_of(plan, change->entry, &arena),
                                           .event_types = &types,
                                           .by_customer =
                                               slice_is(member_of(session, "role"), "subscribe"),
                                           .arena = &arena};
    struct publisher_options options;
    uint64_t given = read_options(change, &arena, &problem, &options);
    publisher_advise(&options, given, &context, &problem);
    struct encoder out = {0};
    struct json_writer json = json_writer_of(&out);
    json_write_begin(&json, '{');
    problem_write_warnings(&problem.warnings, &json);
    json_write_end(&json, '}');
    json_t *answer = json_tree_read(encoder_slice(&out), false, NULL);
    encoder_close(&out);
    arena_close(&arena);
    return answer;
}
