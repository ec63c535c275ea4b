/* Rules of src/delivery and of the store that can be switched off. The linker redirects calls to
 * these functions, as for the rules of raft/guard (guards.c). */
#include "mutants.h"

#include "src/delivery/common/bucket.h"
#include "src/delivery/pipeline/order.h"
#include "src/delivery/pipeline/pipeline.h"
#include "src/delivery/pipeline/pipeline_internal.h"
#include "src/delivery/scheduler/releases.h"
#include "src/delivery/scheduler/scheduler.h"
#include "storage/db/deferred.h"
#include "storage/db/schema.h"
#include "storage/model/attempt.h"
#include "storage/model/filter.h"
#include "storage/tables/expiry.h"
#include "storage/tables/progress.h"
#include "storage/tables/sequence.h"

enum { WRONG_MS = 5000, OUTCOMES_AT_ONCE = 512 };

/* ---- Options ---- */

bool long_backoffs;

/* Returns the options as the leader sees them when their rule is off. */
static struct publisher_options mistake(const struct publisher_options *options)
{
    struct publisher_options mistaken = *options;
    if ((mutant_now == MUTANT_STRICT_IGNORED && options->ordering == ORDERING_STRICT) ||
        (mutant_now == MUTANT_KEY_IGNORED && options->ordering == ORDERING_KEY) ||
        (mutant_now == MUTANT_URL_IGNORED && options->ordering == ORDERING_URL))
        mistaken.ordering = ORDERING_NONE;
    if (mutant_now == MUTANT_AMBIGUOUS_RESENT)
        mistaken.guarantee = AT_LEAST_ONCE;
    if (mutant_now == MUTANT_POISON_IGNORED)
        mistaken.on_poison = POISON_DEAD_LETTER;
    if (mutant_now == MUTANT_BATCH_FORGOTTEN)
        mistaken.had_batch = false;
    if (long_backoffs)
        mistaken.retry_seconds_max = 3600;
    return mistaken;
}

void __real_pipeline_grant(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                           struct pipeline_effects *effects);
void __wrap_pipeline_grant(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                           struct pipeline_effects *effects);
void __wrap_pipeline_grant(struct pipeline *pipeline, uint32_t most, uint64_t now_ms,
                           struct pipeline_effects *effects)
{
    __real_pipeline_grant(pipeline, most, now_ms, effects);
    if (mutant_now == MUTANT_STRICT_KEYLESS && pipeline->options.ordering == ORDERING_STRICT)
        effects->grant.open_keys = NULL;
}

struct pipeline *__real_pipeline_new(const struct pipeline_view *view, uint64_t seed);
struct pipeline *__wrap_pipeline_new(const struct pipeline_view *view, uint64_t seed);
struct pipeline *__wrap_pipeline_new(const struct pipeline_view *view, uint64_t seed)
{
    struct pipeline_view mistaken = *view;
    mistaken.publisher.options = mistake(&view->publisher.options);
    if (mutant_now == MUTANT_LINK_MISSES_LOSS)
        mistaken.acknowledged = 0;
    return __real_pipeline_new(&mistaken, seed);
}

void __real_pipeline_update(struct pipeline *pipeline, const struct publisher_options *options,
                            uint64_t now_ms);
void __wrap_pipeline_update(struct pipeline *pipeline, const struct publisher_options *options,
                            uint64_t now_ms);
void __wrap_pipeline_update(struct pipeline *pipeline, const struct publisher_options *options,
                            uint64_t now_ms)
{
    struct publisher_options mistaken = mistake(options);
    __real_pipeline_update(pipeline, &mistaken, now_ms);
}

bool __real_filter_match(const struct filter *filter, struct slice attributes,
                         struct slice payload);
bool __wrap_filter_match(const struct filter *filter, struct slice attributes,
                         struct slice payload);
bool __wrap_filter_match(const struct filter *filter, struct slice attributes, struct slice payload)
{
    return mutant_now == MUTANT_FILTER_IGNORED || __real_filter_match(filter, attributes, payload);
}

bool __real_bucket_take(struct bucket *bucket, uint64_t now_ms);
bool __wrap_bucket_take(struct bucket *bucket, uint64_t now_ms);
bool __wrap_bucket_take(struct bucket *bucket, uint64_t now_ms)
{
    return mutant_now == MUTANT_RATE_IGNORED || __real_bucket_take(bucket, now_ms);
}

/* ---- Users ---- */

void __real_pipeline_pause(struct pipeline *pipeline, bool paused);
void __wrap_pipeline_pause(struct pipeline *pipeline, bool paused);
void __wrap_pipeline_pause(struct pipeline *pipeline, bool paused)
{
    __real_pipeline_pause(pipeline, paused && mutant_now != MUTANT_PAUSE_IGNORED);
}

void __real_pipeline_decided(struct pipeline *pipeline, uint64_t now_ms);
void __wrap_pipeline_decided(struct pipeline *pipeline, uint64_t now_ms);
void __wrap_pipeline_decided(struct pipeline *pipeline, uint64_t now_ms)
{
    if (mutant_now != MUTANT_DECISION_DROPPED)
        __real_pipeline_decided(pipeline, now_ms);
}

/* ---- Requests ---- */

bool __real_pipeline_report(struct pipeline *pipeline, const struct target_result *result,
                            uint64_t now_ms);
bool __wrap_pipeline_report(struct pipeline *pipeline, const struct target_result *result,
                            uint64_t now_ms);
bool __wrap_pipeline_report(struct pipeline *pipeline, const struct target_result *result,
                            uint64_t now_ms)
{
    struct target_result mistaken = *result;
    if (mutant_now == MUTANT_RETRY_AFTER_IGNORED)
        mistaken.hold_until_ms = 0;
    return __real_pipeline_report(pipeline, &mistaken, now_ms);
}

bool __real_pipeline_admit(struct pipeline *pipeline, uint64_t token, uint64_t now_ms);
bool __wrap_pipeline_admit(struct pipeline *pipeline, uint64_t token, uint64_t now_ms);
bool __wrap_pipeline_admit(struct pipeline *pipeline, uint64_t token, uint64_t now_ms)
{
    if (token == PIPELINE_CHECK_TOKEN)
        return mutant_now != MUTANT_OUTAGE_BACKS_OFF &&
               __real_pipeline_admit(pipeline, token, now_ms);
    return mutant_now == MUTANT_WAITING_UNASKED || __real_pipeline_admit(pipeline, token, now_ms);
}

bool __real_pipeline_dispatch(struct pipeline *pipeline, uint64_t now_ms,
                              struct delivery_send *ret);
bool __wrap_pipeline_dispatch(struct pipeline *pipeline, uint64_t now_ms,
                              struct delivery_send *ret);
bool __wrap_pipeline_dispatch(struct pipeline *pipeline, uint64_t now_ms, struct delivery_send *ret)
{
    bool goes = __real_pipeline_dispatch(pipeline, now_ms, ret);
    if (goes && ret->fresh && mutant_now == MUTANT_REPEAT_UNMARKED)
        ret->doubt = false;
    return goes;
}

bool __real_attempt_history_leaves_doubt(const struct attempt_history *history, uint32_t after);
bool __wrap_attempt_history_leaves_doubt(const struct attempt_history *history, uint32_t after);
bool __wrap_attempt_history_leaves_doubt(const struct attempt_history *history, uint32_t after)
{
    return mutant_now != MUTANT_DOUBT_UNREAD && __real_attempt_history_leaves_doubt(history, after);
}

void __real_command_outcomes_encode(struct encoder *out, uint64_t time_ms,
                                    const struct command_outcomes *outcomes);
void __wrap_command_outcomes_encode(struct encoder *out, uint64_t time_ms,
                                    const struct command_outcomes *outcomes);
void __wrap_command_outcomes_encode(struct encoder *out, uint64_t time_ms,
                                    const struct command_outcomes *outcomes)
{
    static struct outcome list[OUTCOMES_AT_ONCE];
    struct command_outcomes wrong = *outcomes;
    wrong.outcomes = list;
    for (uint32_t i = 0; i < outcomes->count; i++) {
        list[i] = outcomes->outcomes[i];
        if (mutant_now == MUTANT_OUTAGE_COUNTED && list[i].attempt.status == 0)
            list[i].uncounted = false;
        if (mutant_now == MUTANT_THROTTLING_COUNTED && list[i].attempt.status == 429)
            list[i].uncounted = false;
        if (mutant_now == MUTANT_FAILURE_UNCOUNTED)
            list[i].uncounted |= list[i].state == DELIVERY_RETRYING;
    }
    __real_command_outcomes_encode(out, time_ms, &wrong);
}

/* ---- Orders ---- */

/* A message that is opened does not hold its key, though others are parked behind it. */
void __real_order_opened(struct order *order, uint64_t key, uint64_t now_ms);
void __wrap_order_opened(struct order *order, uint64_t key, uint64_t now_ms);
void __wrap_order_opened(struct order *order, uint64_t key, uint64_t now_ms)
{
    const struct order_key *entry = order_find(order, key);
    bool parked = entry != NULL && entry->parked > 0;
    if (mutant_now != MUTANT_UNPARK_EARLY || !parked)
        __real_order_opened(order, key, now_ms);
}

/* ---- Schedules ---- */

void __real_command_release_encode(struct encoder *out, uint64_t time_ms,
                                   const struct command_release *release);
void __wrap_command_release_encode(struct encoder *out, uint64_t time_ms,
                                   const struct command_release *release);
void __wrap_command_release_encode(struct encoder *out, uint64_t time_ms,
                                   const struct command_release *release)
{
    struct command_release early = *release;
    uint64_t ahead_ms = mutant_now == MUTANT_RELEASE_EARLY ? WRONG_MS : 0;
    early.upto_ms += ahead_ms;
    __real_command_release_encode(out, time_ms + ahead_ms, &early);
}

uint32_t __real_releases_take(struct releases *releases, uint64_t now_ms);
uint32_t __wrap_releases_take(struct releases *releases, uint64_t now_ms);
uint32_t __wrap_releases_take(struct releases *releases, uint64_t now_ms)
{
    uint64_t behind_ms = mutant_now == MUTANT_RELEASE_LATE ? WRONG_MS : 0;
    return __real_releases_take(releases, now_ms - behind_ms);
}

/* ---- Replays ---- */

void __real_command_replay_step_encode(struct encoder *out, uint64_t time_ms,
                                       const struct command_replay_step *step);
void __wrap_command_replay_step_encode(struct encoder *out, uint64_t time_ms,
                                       const struct command_replay_step *step);
void __wrap_command_replay_step_encode(struct encoder *out, uint64_t time_ms,
                                       const struct command_replay_step *step)
{
    struct command_replay_step wrong = *step;
    wrong.count -= mutant_now == MUTANT_REPLAY_SKIPS && wrong.count > 0;
    __real_command_replay_step_encode(out, time_ms, &wrong);
}

void __real_replay_row_encode(struct encoder *out, const struct replay *row);
void __wrap_replay_row_encode(struct encoder *out, const struct replay *row);
void __wrap_replay_row_encode(struct encoder *out, const struct replay *row)
{
    struct replay wrong = *row;
    if (mutant_now == MUTANT_CANCEL_IGNORED && row->state == REPLAY_CANCELLED)
        wrong.state = REPLAY_RUNNING;
    __real_replay_row_encode(out, &wrong);
}

int __real_sequence_find(struct sequence *sequence, uint64_t position, uint64_t key,
                         struct error *error);
int __wrap_sequence_find(struct sequence *sequence, uint64_t position, uint64_t key,
                         struct error *error);
int __wrap_sequence_find(struct sequence *sequence, uint64_t position, uint64_t key,
                         struct error *error)
{
    int rc = __real_sequence_find(sequence, position, key, error);
    sequence->may_go |= mutant_now == MUTANT_REPLAY_UNORDERED;
    return rc;
}

/* ---- Expiry and deletion ---- */

int __real_expiry_scan(struct transaction *transaction, struct expiry *expiry, struct error *error);
int __wrap_expiry_scan(struct transaction *transaction, struct expiry *expiry, struct error *error);
int __wrap_expiry_scan(struct transaction *transaction, struct expiry *expiry, struct error *error)
{
    uint32_t count = expiry->publisher_count;
    if (mutant_now == MUTANT_RETENTION_UNASKED)
        expiry->publisher_count = 0;
    int rc = __real_expiry_scan(transaction, expiry, error);
    expiry->publisher_count = count;
    return rc;
}

void __real_command_expire_encode(struct encoder *out, uint64_t time_ms,
                                  const struct command_expire *expire);
void __wrap_command_expire_encode(struct encoder *out, uint64_t time_ms,
                                  const struct command_expire *expire);
void __wrap_command_expire_encode(struct encoder *out, uint64_t time_ms,
                                  const struct command_expire *expire)
{
    if (mutant_now != MUTANT_RETENTION_IDLE)
        __real_command_expire_encode(out, time_ms, expire);
}

void __real_scheduler_passed(struct scheduler *scheduler, uint32_t publisher_id, uint64_t next);
void __wrap_scheduler_passed(struct scheduler *scheduler, uint32_t publisher_id, uint64_t next);
void __wrap_scheduler_passed(struct scheduler *scheduler, uint32_t publisher_id, uint64_t next)
{
    if (mutant_now != MUTANT_PASSING_UNHEARD)
        __real_scheduler_passed(scheduler, publisher_id, next);
}

void __real_replay_request_complete(struct replay_request *request);
void __wrap_replay_request_complete(struct replay_request *request);
void __wrap_replay_request_complete(struct replay_request *request)
{
    if (mutant_now != MUTANT_REPLAY_UNDISCARDS)
        __real_replay_request_complete(request);
}

void __real_slots_hold_back(struct slots *slots);
void __wrap_slots_hold_back(struct slots *slots);
void __wrap_slots_hold_back(struct slots *slots)
{
    if (mutant_now != MUTANT_OPEN_UNFILTERED)
        __real_slots_hold_back(slots);
}

bool __real_replay_passes_filter(const struct replay *replay);
bool __wrap_replay_passes_filter(const struct replay *replay);
bool __wrap_replay_passes_filter(const struct replay *replay)
{
    return mutant_now == MUTANT_REPLAY_UNFILTERED || __real_replay_passes_filter(replay);
}

bool __real_pipeline_erased(struct pipeline *pipeline, const uint64_t *ids, uint32_t count,
                            uint64_t now_ms);
bool __wrap_pipeline_erased(struct pipeline *pipeline, const uint64_t *ids, uint32_t count,
                            uint64_t now_ms);
bool __wrap_pipeline_erased(struct pipeline *pipeline, const uint64_t *ids, uint32_t count,
                            uint64_t now_ms)
{
    return __real_pipeline_erased(pipeline, ids, mutant_now == MUTANT_ERASURE_UNHEARD ? 0 : count,
                                  now_ms);
}

typeof(pipeline_key_changed) __real_pipeline_key_changed, __wrap_pipeline_key_changed;
void __wrap_pipeline_key_changed(struct pipeline *pipeline, uint64_t key, uint64_t now_ms)
{
    if (mutant_now == MUTANT_DECISION_RELOADS_ALL)
        pipeline_decided(pipeline, now_ms);
    else if (mutant_now != MUTANT_CHANGED_KEY_UNHEARD)
        __real_pipeline_key_changed(pipeline, key, now_ms);
}

int __real_cursor_delete(struct cursor *cursor, struct error *error);
int __wrap_cursor_delete(struct cursor *cursor, struct error *error);
int __wrap_cursor_delete(struct cursor *cursor, struct error *error)
{
    return mutant_now == MUTANT_PURGE_LEAVES && cursor->database == DATABASE_OUT
               ? 0
               : __real_cursor_delete(cursor, error);
}

void __real_scheduler_remove_publisher(struct scheduler *scheduler, uint32_t publisher_id);
void __wrap_scheduler_remove_publisher(struct scheduler *scheduler, uint32_t publisher_id);
void __wrap_scheduler_remove_publisher(struct scheduler *scheduler, uint32_t publisher_id)
{
    if (mutant_now != MUTANT_DELETION_UNHEARD)
        __real_scheduler_remove_publisher(scheduler, publisher_id);
}

/* ---- Writes ---- */

bool __real_deferred_next(const struct deferred *deferred, size_t *at,
                          struct deferred_write *ret_write);
bool __wrap_deferred_next(const struct deferred *deferred, size_t *at,
                          struct deferred_write *ret_write);
bool __wrap_deferred_next(const struct deferred *deferred, size_t *at,
                          struct deferred_write *ret_write)
{
    return mutant_now != MUTANT_DEFERRED_LOST && __real_deferred_next(deferred, at, ret_write);
}

/* ---- Counters ---- */

uint64_t __real_progress_backlog(const struct progress *progress, uint64_t topic_messages);
uint64_t __wrap_progress_backlog(const struct progress *progress, uint64_t topic_messages);
uint64_t __wrap_progress_backlog(const struct progress *progress, uint64_t topic_messages)
{
    uint64_t backlog = __real_progress_backlog(progress, topic_messages);
    return mutant_now == MUTANT_COUNTERS_DRIFT ? backlog + progress->discarded : backlog;
}
