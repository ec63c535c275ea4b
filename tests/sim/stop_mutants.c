/* The rules of stops, to be switched off. The linker redirects calls to these functions. Where apply
 * loses a rule, the naive model loses it too, so that oracle_stop.c has to notice. */
#include "mutants.h"

#include "src/delivery/scheduler/scheduler.h"
#include "storage/apply/apply_stop.h"
#include "storage/query/query_replay.h"
#include "tests/unit/storage/naive.h"

typeof(naive_new) __real_naive_new, __wrap_naive_new;
typeof(scheduler_stopped) __real_scheduler_stopped, __wrap_scheduler_stopped;
typeof(stop_opened) __real_stop_opened, __wrap_stop_opened;
typeof(apply_takeover) __real_apply_takeover, __wrap_apply_takeover;
typeof(query_scheduled_slice) __real_query_scheduled_slice, __wrap_query_scheduled_slice;

struct naive *__wrap_naive_new(enum naive_twist twist)
{
    if (mutant_now == MUTANT_OPENED_UNCHECKED)
        twist = TWIST_OPENED_UNCHECKED;
    if (mutant_now == MUTANT_TAKEOVER_UNSTOPS)
        twist = TWIST_TAKEOVER_FORGETS_STOPS;
    return __real_naive_new(twist);
}

void __wrap_scheduler_stopped(struct scheduler *scheduler, const struct command_result *result,
                              uint64_t now_ms)
{
    if (mutant_now != MUTANT_STOP_UNHEARD)
        __real_scheduler_stopped(scheduler, result, now_ms);
}

int __wrap_stop_opened(struct store *store, struct publisher_state *publisher,
                       const uint64_t *positions, uint32_t count, enum delivery_state state,
                       struct error *error)
{
    return mutant_now == MUTANT_OPENED_UNCHECKED
               ? 0
               : __real_stop_opened(store, publisher, positions, count, state, error);
}

int __wrap_apply_takeover(struct store *store, const struct command *command,
                          struct command_result *result, struct error *error)
{
    struct publisher_state *publisher;
    for (uint32_t id = 0; mutant_now == MUTANT_TAKEOVER_UNSTOPS &&
                          (publisher = machine_next_publisher(store, 0, &id)) != NULL;)
        for (uint32_t i = 0; i < publisher->progress.open_count; i++) {
            struct open_position *open = &publisher->progress.open[i];
            open->discarded_ms = open->cancelled_id = 0;
            open->is_counted = false;
        }
    return __real_apply_takeover(store, command, result, error);
}

int __wrap_query_scheduled_slice(struct view *view, const struct replay *discard,
                                 uint32_t count_max, struct arena *arena,
                                 struct scheduled_slice *ret, struct error *error)
{
    struct replay asked = *discard;
    if (mutant_now == MUTANT_SCHEDULE_EMPTIED)
        asked.filter.length = asked.request.key.length = asked.request.text.length = 0;
    int rc = __real_query_scheduled_slice(view, &asked, count_max, arena, ret, error);
    if (mutant_now == MUTANT_SCHEDULE_SPARED)
        ret->count = 0;
    return rc;
}
