/* Lists of publishers by filter and order. */
#include "service_internal.h"

#include "base/clock.h"
#include "storage/query/query_former.h"

static int run_list(struct service_read *read, struct view *view, struct error *error)
{
    struct publisher_page *page = arena_take(&read->job.arena, sizeof *page);
    int rc = query_publisher_page(view, &read->publishers, &read->job.arena, page, error);
    if (rc != 0)
        return rc;
    read->result.publishers.all = page->publishers;
    read->complete = service_add_activities;
    read->result.publishers.count = page->count;
    read->result.publishers.page = page;
    return 0;
}

/* Adds to the query the publishers that wait for a rate limit, their own or their target's.
 * The store does not know which these are. Only a query that tells active from throttled
 * publishers needs them. */
static void fill_limited(struct service *service, struct arena *arena,
                         struct publisher_query *query)
{
    const struct catalog *catalog = service->parts.catalog;
    bool active = (query->conditions & 1u << PUBLISHER_ACTIVE) != 0;
    bool throttled = (query->conditions & 1u << PUBLISHER_THROTTLED) != 0;
    if (active == throttled)
        return;
    uint32_t *ids = arena_take(arena, catalog_publishers(catalog) * sizeof *ids);
    for (uint32_t id = 0; catalog_next_publisher(catalog, &id) != NULL;) {
        struct pipeline_statistics statistics;
        if (leadership_activity(service->parts.leadership, id, query->now_ms, &statistics) &&
            statistics.limited_until_ms > query->now_ms)
            ids[query->limited_count++] = id;
    }
    query->limited = ids;
}

void service_publisher_list(void *context, uint64_t ticket, enum backend_consistency consistency,
                            const struct publisher_query *query)
{
    struct service *service = context;
    bool unknown = query->topic.length > 0 &&
                   catalog_topic_named(service->parts.catalog, query->topic) == NULL;
    struct service_read *read =
        service_read_new(service, ticket, unknown ? service_run_no_topic : run_list);
    read->publishers = *query;
    read->publishers.reach = arena_copy(&read->kept, query->reach);
    read->publishers.topic = arena_copy(&read->kept, query->topic);
    read->publishers.text = arena_copy(&read->kept, query->text);
    read->publishers.host = arena_copy(&read->kept, query->host);
    read->publishers.name = arena_copy(&read->kept, query->name);
    read->publishers.now_ms = read->now_ms;
    if (consistency == BACKEND_LINEARIZABLE)
        fill_limited(service, &read->kept, &read->publishers);
    service_read_submit(read, consistency);
}

static int run_former(struct service_read *read, struct view *view, struct error *error)
{
    return query_former_publishers(view, (uint32_t)read->id, &read->job.arena, &read->result.former,
                                   error);
}

void service_former_publishers(void *context, uint64_t ticket, struct slice name)
{
    struct service *service = context;
    const struct topic *topic = catalog_topic_named(service->parts.catalog, name);
    struct service_read *read = service_read_new(service, ticket, run_former);
    read->id = topic != NULL ? topic->id : 0;
    service_read_submit(read, BACKEND_LINEARIZABLE);
}
