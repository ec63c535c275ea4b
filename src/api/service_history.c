/* Reads of past events: the history, a publisher's failures, and the points for charts. */
#include "service_internal.h"

static int run_errors(struct service_read *read, struct view *view, struct error *error)
{
    struct failure *failures = NULL;
    struct backend_result *result = &read->result;
    int rc = query_failures(view, (uint32_t)read->id, read->now_ms, &read->job.arena, &failures,
                            &result->failures.count, &result->failures.since_ms, error);
    result->failures.all = failures;
    return rc;
}

void service_publisher_errors(void *context, uint64_t ticket, enum backend_consistency consistency,
                              uint32_t id)
{
    struct service_read *read = service_read_new(context, ticket, run_errors);
    read->id = id;
    service_read_submit(read, consistency);
}

static int run_history(struct service_read *read, struct view *view, struct error *error)
{
    struct history_page *page = arena_take(&read->job.arena, sizeof *page);
    read->result.history = page;
    return query_history(view, &read->history, &read->job.arena, page, error);
}

void service_history_list(void *context, uint64_t ticket, enum backend_consistency consistency,
                          const struct history_query *query)
{
    struct service_read *read = service_read_new(context, ticket, run_history);
    read->history = *query;
    read->history.topic = arena_copy(&read->kept, query->topic);
    read->history.reach = arena_copy(&read->kept, query->reach);
    service_read_submit(read, consistency);
}

/* ---- Points ---- */

struct slice service_publisher_topic(void *context, uint32_t publisher_id)
{
    struct service *service = context;
    const struct catalog_publisher *found = catalog_publisher(service->parts.catalog, publisher_id);
    const struct topic *topic =
        found == NULL ? NULL : catalog_topic(service->parts.catalog, found->publisher.topic_id);
    return topic == NULL ? slice_of(NULL, 0) : topic->options.name;
}

const struct publisher_options *service_publisher_options(void *context, uint32_t publisher_id)
{
    struct service *service = context;
    const struct catalog_publisher *found = catalog_publisher(service->parts.catalog, publisher_id);
    return found == NULL ? NULL : &found->publisher.options;
}

struct slice service_publisher_target(void *context, uint32_t publisher_id, struct arena *arena)
{
    struct service *service = context;
    const struct catalog_publisher *found = catalog_publisher(service->parts.catalog, publisher_id);
    return found == NULL ? slice_of(NULL, 0)
                         : publisher_target_shown(&found->publisher.options, arena);
}

int service_stats(void *context, const struct backend_stats_query *query,
                  struct backend_stats *ret_stats)
{
    struct service *service = context;
    struct flow_id id = {.publisher_id = query->publisher_id};
    if (id.publisher_id != 0 && catalog_publisher(service->parts.catalog, id.publisher_id) == NULL)
        return ERR_NOT_FOUND;
    if (query->topic.length > 0) {
        const struct topic *topic = catalog_topic_named(service->parts.catalog, query->topic);
        if (topic == NULL)
            return ERR_NOT_FOUND;
        id.topic_id = topic->id;
    }
    ret_stats->node_id = service->parts.node_id;
    event_source_read(service->parts.events, id, query->step_seconds, ret_stats);
    return 0;
}
