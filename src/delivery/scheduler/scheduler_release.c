/* Scheduled messages get positions when they are due: the leader proposes a release, topic by
 * topic. */
#include "scheduler_internal.h"

enum {
    SCHEDULES_PAGE = 256,
    /* The steps that an overdue topic takes at once, because it refuses new messages meanwhile.
     * They leave half of an entry's bound to other topics. */
    OVERDUE_STEPS = RELEASE_ENTRY_MAX / RELEASE_MAX / 2,
    RELEASE_RETRY_MS = 500, /* After a read that failed. */
};

void scheduler_scheduled(struct scheduler *scheduler, uint32_t topic_id, uint64_t due_ms)
{
    if (table_get(&scheduler->topics, topic_id) != NULL)
        releases_scheduled(&scheduler->releases, topic_id, due_ms);
}

bool scheduler_may_have_due(const struct scheduler *scheduler, uint32_t topic_id, uint64_t by_ms)
{
    return !scheduler->schedules_known ||
           releases_may_be_due(&scheduler->releases, topic_id, by_ms);
}

enum overtaking scheduler_would_overtake(struct scheduler *scheduler, uint32_t topic_id,
                                         uint64_t now_ms)
{
    if (!scheduler_may_have_due(scheduler, topic_id, now_ms))
        return OVERTAKING_NONE;
    struct delivery_topic *topic = table_get(&scheduler->topics, topic_id);
    const struct delivery_publisher *publisher;
    if (topic == NULL)
        return OVERTAKING_NONE;
    if (topic->overtaken_ms == now_ms)
        return topic->has_order ? OVERTAKING_RELEASING : OVERTAKING_NONE;
    topic->overtaken_ms = now_ms;
    topic->has_order = false;
    LIST_FOREACH(publisher, &topic->publishers, link)
    topic->has_order |= pipeline_options(publisher->pipeline)->ordering != ORDERING_NONE;
    return !topic->has_order        ? OVERTAKING_NONE
           : topic->overdue_ms != 0 ? OVERTAKING_RELEASING
                                    : OVERTAKING_DUE;
}

void scheduler_overdue(struct scheduler *scheduler, uint32_t topic_id, uint64_t due_ms)
{
    struct delivery_topic *topic = table_get(&scheduler->topics, topic_id);
    if (topic != NULL)
        topic->overdue_ms = due_ms;
}

/* Reads the schedule of one topic, or (count above 1) a page of the schedules behind a topic. */
static void read_schedules(struct scheduler *scheduler, uint32_t topic_id, uint32_t count)
{
    struct delivery_read read = {.kind = READ_SCHEDULES,
                                 .epoch = scheduler->options.epoch,
                                 .topic_id = topic_id,
                                 .from = count > 1 ? topic_id : topic_id - 1,
                                 .count = count};
    scheduler->port.read(scheduler->port.context, &read);
}

static void take_one(struct scheduler *scheduler, const struct delivery_read *read, int code,
                     uint64_t now_ms)
{
    uint64_t due_ms = 0;
    if (code != 0)
        due_ms = now_ms + RELEASE_RETRY_MS; /* Releasing nothing does no harm. */
    else if (read->schedule_count > 0 && read->schedules[0].topic_id == read->topic_id)
        due_ms = read->schedules[0].first_due_ms;
    struct delivery_topic *topic = table_get(&scheduler->topics, read->topic_id);
    if (topic != NULL && (due_ms == 0 || due_ms > topic->overdue_ms))
        topic->overdue_ms = 0;
    releases_known(&scheduler->releases, read->topic_id, due_ms);
}

void schedules_read_done(struct scheduler *scheduler, const struct delivery_read *read, int code,
                         uint64_t now_ms)
{
    if (read->count == 1) {
        take_one(scheduler, read, code, now_ms);
        return;
    }
    if (code != 0) {
        scheduler->schedules_read = false;
        scheduler->schedules_ms = now_ms + RELEASE_RETRY_MS;
        return;
    }
    for (uint32_t i = 0; i < read->schedule_count; i++) {
        scheduler_scheduled(scheduler, read->schedules[i].topic_id,
                            read->schedules[i].first_due_ms);
        scheduler->schedules_after = read->schedules[i].topic_id;
    }
    scheduler->schedules_ms = 0;
    scheduler->schedules_known = read->schedule_count < read->count;
    scheduler->schedules_read = scheduler->schedules_known;
}

static bool may_release(const struct scheduler *scheduler)
{
    const struct restrictions *restrictions = scheduler->options.restrictions;
    return (!restrictions->draining || restrictions->spares) && !restrictions->clock_wrong;
}

void schedules_run(struct scheduler *scheduler, uint64_t now_ms)
{
    uint32_t topic_id;
    if (!scheduler->schedules_read && now_ms >= scheduler->schedules_ms) {
        scheduler->schedules_read = true;
        read_schedules(scheduler, (uint32_t)scheduler->schedules_after, SCHEDULES_PAGE);
    }
    uint64_t first_ms = releases_first_ms(&scheduler->releases);
    if (!may_release(scheduler) || first_ms == 0 || first_ms > now_ms)
        return;
    if (!scheduler_is_ready(scheduler)) {
        timer_heap_set(&scheduler->timers, &scheduler->retry, now_ms + SCHEDULER_NOT_READY_MS);
        return;
    }
    while ((topic_id = releases_take(&scheduler->releases, now_ms)) != 0) {
        struct command_release release = {
            .topic_id = topic_id, .upto_ms = now_ms, .count_max = RELEASE_MAX};
        const struct delivery_topic *topic = table_get(&scheduler->topics, topic_id);
        command_release_encode(&scheduler->command, now_ms, &release);
        for (int i = 1; topic != NULL && topic->overdue_ms != 0 && i < OVERDUE_STEPS; i++)
            scheduler->port.propose(scheduler->port.context, encoder_slice(&scheduler->command), 0);
        scheduler->port.propose(scheduler->port.context, encoder_slice(&scheduler->command),
                                (uint64_t)RELEASE_TOKENS << 32 | topic_id);
        scheduler->command.length = 0;
    }
}

void schedules_release_decided(struct scheduler *scheduler, uint32_t topic_id)
{
    read_schedules(scheduler, topic_id, 1);
}

/* Leaves out releases that wait for the port: `retry` wakes for them. */
uint64_t schedules_wake_ms(const struct scheduler *scheduler)
{
    uint64_t first_ms = releases_first_ms(&scheduler->releases);
    uint64_t read_ms = scheduler->schedules_read ? 0 : scheduler->schedules_ms;
    const struct timer *retry = &scheduler->retry;
    if (!may_release(scheduler) || (timer_is_set(retry) && first_ms < retry->at_ms))
        first_ms = 0;
    if (first_ms == 0 || (read_ms != 0 && read_ms < first_ms))
        return read_ms;
    return first_ms;
}
