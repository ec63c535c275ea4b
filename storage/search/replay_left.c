#include "storage/search/replay_left.h"

#include "storage/query/successors.h"
#include "storage/query/view.h"

enum { PAGE = 256 };

struct judge {
    const struct replay *job;
    struct filter *own;            /* The replay's filter. */
    struct filter *filter;         /* The publisher's, if the replay obeys it. */
    struct successors *successors; /* Likewise. */
};

/* Returns LEFT_REASON_COUNT for a message that is taken. */
static enum left_reason reason_of(const struct judge *judge, const struct message_view *found)
{
    const struct replay *job = judge->job;
    const struct message *message = &found->message;
    enum delivery_state state = delivery_shown_state(&found->deliveries[0]);
    /* One that was cancelled before the publisher came is backlog until its turn. */
    bool is_backlog =
        message->cancelled && state == DELIVERY_DISCARDED && found->deliveries[0].since_ms == 0;
    if (job->request.action == REPLAY_DISCARD)
        return replay_wants(job, is_backlog ? DELIVERY_PENDING : state) ? LEFT_REASON_COUNT
                                                                        : LEFT_FINISHED;
    if (state <= DELIVERY_RETRYING)
        return LEFT_WAITING;
    if (state == DELIVERY_DISCARDED && message->cancelled)
        return LEFT_CANCELLED;
    if (!replay_wants(job, state))
        return LEFT_NOT_NAMED;
    if (!filter_match(judge->filter, message->attributes, message->payload) ||
        successors_find(judge->successors, found->position, message->key) != 0)
        return LEFT_EXCLUDED;
    return found->position < job->from ? LEFT_OUTDATED : LEFT_REASON_COUNT;
}

/* Returns the states in which a message can be left. The others need not be read. */
static uint32_t states_to_read(const struct judge *judge, const struct topic *topic)
{
    const struct replay *job = judge->job;
    bool sends = job->request.action == REPLAY_SEND;
    bool leaves_any =
        sends &&
        (judge->filter != NULL || judge->successors != NULL ||
         (job->from > topic->first_position && topic->expired_upto >= topic->first_position));
    uint32_t states = 1u << DELIVERY_DISCARDED;
    for (uint32_t state = 0; state <= DELIVERY_FILTERED; state++)
        if (leaves_any || !replay_wants(job, (enum delivery_state)state))
            states |= 1u << state;
    return states;
}

static int count_page(struct view *view, struct index *index, const struct judge *judge,
                      struct message_query *search, uint32_t states, struct arena *arena,
                      struct replay_left *left, struct error *error)
{
    const struct replay_request *request = &judge->job->request;
    const struct message_query query = {.publisher_id = judge->job->publisher_id,
                                        .states = states,
                                        .failure = request->failure,
                                        .key = request->key,
                                        .text = request->text,
                                        .terms = search->terms,
                                        .term_count = search->term_count,
                                        .received_from_ms = request->received_from_ms,
                                        .received_to_ms = request->received_to_ms,
                                        .cursor = search->cursor,
                                        .limit = PAGE,
                                        .deliveries_max = 1,
                                        .looks_max = BOUND_READ_RECORDS};
    struct message_page page = {};
    int rc = states == 0 ? 0 : query_messages(view, index, &query, arena, &page, error);
    for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
        const struct message_view *found = &page.messages[i];
        if (found->delivery_count == 0 ||
            !filter_match(judge->own, found->message.attributes, found->message.payload))
            continue;
        enum left_reason reason = reason_of(judge, found);
        if (reason != LEFT_REASON_COUNT)
            left->messages[reason][delivery_shown_state(&found->deliveries[0])]++;
    }
    search->cursor = page.next;
    return rc;
}

int search_replay_left(struct view *view, struct index *index, const struct replay *job,
                       struct message_query *search, struct replay_left *left, struct error *error)
{
    struct arena arena = {};
    struct publisher publisher;
    struct topic topic;
    struct judge judge = {.job = job, .own = filter_of_stored(job->filter)};
    int rc = view_publisher_sealed(view, job->publisher_id, &arena, &publisher, error);
    if (rc == 0)
        rc = query_topic(view, publisher.topic_id, &arena, &topic, error);
    if (rc == 0 && job->request.action == REPLAY_SEND && !replay_passes_filter(job)) {
        judge.filter = filter_of_stored(publisher.options.filter);
        rc = successors_open(view, job->publisher_id, UINT64_MAX, &arena, &judge.successors, error);
    }
    if (rc == 0)
        rc = count_page(view, index, &judge, search,
                        search->states & states_to_read(&judge, &topic), &arena, left, error);
    successors_close(judge.successors);
    filter_unref(judge.filter);
    filter_unref(judge.own);
    arena_close(&arena);
    return rc;
}
