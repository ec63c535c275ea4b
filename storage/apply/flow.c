#include "storage/apply/flow.h"

#include "base/memory.h"
#include "storage/apply/machine.h"

struct flow_list {
    struct flow *flows;
    uint32_t count;
    uint32_t capacity;
};

static uint64_t topic_arrived(const struct topic_state *topic)
{
    return topic->row.messages + topic->row.scheduled;
}

static uint64_t publisher_arrived(const struct publisher_state *publisher,
                                  const struct topic_state *topic)
{
    return progress_entered(&publisher->progress, topic->row.messages) -
           publisher->progress.filtered;
}

void flows_note(struct store *store, struct topic_state *topic)
{
    struct flowing *flowing = &store->flowing;
    if (topic->flows)
        return;
    topic->flows = true;
    flowing->ids =
        memory_grow(flowing->ids, &flowing->capacity, flowing->count, sizeof *flowing->ids);
    flowing->ids[flowing->count++] = topic->id;
}

void flows_begin(struct store *store)
{
    struct publisher_state *publisher;
    struct topic_state *topic;
    for (uint32_t id = 0; (publisher = machine_next_publisher(store, 0, &id)) != NULL;)
        publisher->flow.arrived =
            publisher_arrived(publisher, machine_topic(store, publisher->topic_id));
    for (uint32_t id = 0; (topic = table_next(&store->topics, &id)) != NULL;) {
        topic->flow.arrived = topic_arrived(topic);
        flows_note(store, topic);
    }
}

static void list_add(struct flow_list *list, const struct flow *flow)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity == 0 ? 16 : 2 * list->capacity;
        list->flows = memory_resize(list->flows, list->capacity * sizeof *list->flows);
    }
    list->flows[list->count++] = *flow;
}

/* Completes the flow, adds it to the list if something has happened, and begins the next one.
 * `arrived` can fall, because a filter that catches up may exclude more messages than are new. */
static void take(struct flow_state *state, uint64_t arrived, uint64_t backlog,
                 struct flow_list *list)
{
    struct flow *flow = &state->since;
    flow->published = arrived > state->arrived ? arrived - state->arrived : 0;
    flow->backlog = backlog;
    if (flow->published + flow->delivered + flow->failed > 0 || backlog != state->backlog)
        list_add(list, flow);
    *state = (struct flow_state){.arrived = arrived, .backlog = backlog};
}

static void add(struct flow *to, const struct flow *flow)
{
    to->delivered += flow->delivered;
    to->failed += flow->failed;
    to->dead += flow->dead;
    to->duration_ms += flow->duration_ms;
}

static void take_topic(struct topic_state *topic, struct flow_list *list)
{
    struct publisher_state *publisher;
    TAILQ_FOREACH(publisher, &topic->publishers, link)
    {
        uint64_t backlog = progress_backlog(&publisher->progress, topic->row.messages);
        publisher->flow.since.publisher_id = publisher->id;
        add(&topic->flow.since, &publisher->flow.since);
        topic->flow.since.backlog += backlog;
        take(&publisher->flow, publisher_arrived(publisher, topic), backlog, list);
    }
    topic->flows = false;
    topic->flow.since.topic_id = topic->id;
    take(&topic->flow, topic_arrived(topic), topic->flow.since.backlog, list);
}

struct flow *flows_take(struct store *store, uint32_t *ret_count)
{
    struct flow_list list = {0};
    for (size_t i = 0; i < store->flowing.count; i++) {
        struct topic_state *topic = machine_topic(store, store->flowing.ids[i]);
        if (topic != NULL)
            take_topic(topic, &list);
    }
    store->flowing.count = 0;
    *ret_count = list.count;
    return list.flows;
}
