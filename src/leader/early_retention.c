#include "early_retention.h"

#include "base/bounds.h"
#include "storage/apply/store.h"

#include <sys/param.h>

enum {
    /* A round takes this part of the retention in effect. That doubles after an empty round, up to a
     * half, because each one has to skip all dead letters. */
    ROUND_SHARE = 64,
    DOUBLINGS_MAX = 5,
    TOPIC_WORK = 25, /* In lookups of a row, as are the next two. */
    STEP_WORK = BOUND_READ_RECORDS,
    SKIPPED_PER_REST_MS = 100,
    REST_MS = 500,
};

/* What one step may still do. */
struct budget {
    int64_t bytes;
    int64_t work;
};

static int is_spared(struct view *view, const struct topic *topic, bool *ret_spared,
                     struct error *error)
{
    *ret_spared = topic->options.retention_seconds != 0 ||
                  topic->options.when_full == WHEN_FULL_REFUSE || topic->publishers == 0 ||
                  topic->messages == topic->gone;
    return *ret_spared ? 0 : query_topic_has_link(view, topic, ret_spared, error);
}

/* A topic whose scan fails is done for this round. */
static int scan(struct maintenance_step *step, struct view *view, const struct topic *topic,
                struct budget *budget, struct arena *arena, struct error *error)
{
    struct early_round *round = &step->early->round;
    struct expirable found = {.topic_id = topic->id,
                              .from = round->topic_id == topic->id ? round->position : 0,
                              .cutoff_ms = step->early->cutoff_ms,
                              .mode = EXPIRE_OLD,
                              .bytes_max = (uint64_t)budget->bytes};
    bool spared;
    int rc = is_spared(view, topic, &spared, error);
    if (rc == 0 && !spared)
        rc = query_expirable(view, &found, arena, error);
    if (rc == 0 && found.changes)
        command_expire_encode(&step->commands, step->now_ms,
                              &(struct command_expire){.topic_id = topic->id,
                                                       .from = found.from,
                                                       .upto = found.upto,
                                                       .cutoff_ms = found.cutoff_ms,
                                                       .mode = EXPIRE_OLD});
    /* The results of deliveries take space, too. */
    budget->bytes -= (int64_t)(found.bytes + (found.work - found.skipped) * BOUND_DELIVERY_BYTES);
    budget->work -= (int64_t)(TOPIC_WORK + topic->publishers + found.work + found.count);
    round->has_removed |= found.count > 0;
    round->skipped += TOPIC_WORK + topic->publishers + found.skipped;
    if (found.young_ms != 0 && (round->young_ms == 0 || found.young_ms < round->young_ms))
        round->young_ms = found.young_ms;
    round->topic_id = topic->id;
    round->position = found.next;
    if (rc != 0 || found.next == 0)
        round->after_id = topic->id;
    return rc;
}

/* Returns false if no later cutoff up to `latest_ms` would find more. */
static bool begin_round(struct early_retention *early, uint64_t latest_ms, uint64_t now_ms)
{
    uint64_t young_ms = early->round.young_ms;
    bool has_more = young_ms != 0 && young_ms <= latest_ms;
    early->empty_rounds = early->round.has_removed || !has_more ? 0 : early->empty_rounds + 1;
    early->round = (struct early_round){0};
    if (has_more) {
        uint64_t share = ROUND_SHARE >> MIN(early->empty_rounds, DOUBLINGS_MAX);
        early->cutoff_ms = MIN(young_ms + (now_ms - young_ms) / share, latest_ms);
    }
    return has_more;
}

int early_retention_find(struct maintenance_step *step, struct view *view, struct arena *arena,
                         struct error *error)
{
    struct early_retention *early = step->early;
    struct store_space space = {0};
    int rc = store_space(early->store, &space, error);
    uint64_t used = space.file_bytes - space.reusable_bytes;
    uint64_t wanted = early->capacity_bytes / 100 * EARLY_END_PERCENT;
    if (rc != 0 || used <= wanted || step->now_ms <= early->min_seconds * 1000)
        return rc;
    uint64_t latest_ms = step->now_ms - early->min_seconds * 1000;
    struct budget budget = {(int64_t)MIN(used - wanted, BOUND_MAINTENANCE_BYTES), STEP_WORK};
    if (early->cutoff_ms > latest_ms) /* The clock was set back. */
        early->cutoff_ms = 0;
    while (rc == 0 && budget.bytes > 0 && budget.work > 0) {
        struct topic *topic;
        uint32_t count = 0;
        uint64_t skipped = early->round.skipped;
        rc = query_topics(view, early->round.after_id, 1, arena, &topic, &count, error);
        if (rc == 0 && count > 0) {
            rc = scan(step, view, topic, &budget, arena, error);
        } else if (rc != 0 || step->commands.length > 0) {
            break; /* The next round must see what this one has removed. */
        } else if (!begin_round(early, latest_ms, step->now_ms)) {
            step->rest_ms = REST_MS + skipped / SKIPPED_PER_REST_MS;
            return 0;
        }
    }
    step->more = true;
    return rc;
}
