/* The troubles of publishers, from their diagnoses. A reader sorts all busy publishers by what the
 * store says. The loop then diagnoses only the oldest of each kind again, with what delivery knows;
 * the others stay counted as they are. */
#include "survey.h"

#include "http/rules/diagnosis.h"

/* Dead letters may lie for months. They are a trouble while their publisher has failures. */
enum { FAILED_LATELY_MS = 60 * 60 * 1000 };
static const enum trouble_kind no_trouble = TROUBLE_KIND_COUNT;

/* A pause or an open circuit that holds nothing back must not hide ambiguous or dead messages. But
 * the centre of an idle link that fails takes its site for silent. */
static struct diagnosis examine(const struct publisher_view *view,
                                const struct publisher_activity *activity, uint64_t now_ms)
{
    if (view->counts.backlog > 0)
        return diagnose(view, activity, now_ms);
    struct publisher_view idle = *view;
    idle.publisher.paused = false;
    idle.throttled_until_ms = 0;
    if (view->publisher.paused || view->publisher.options.type != PUBLISHER_LINK)
        idle.circuit.state = CIRCUIT_CLOSED;
    return diagnose(&idle, &(struct publisher_activity){.known = false}, now_ms);
}

static enum trouble_kind kind_of(const struct publisher_view *view,
                                 const struct diagnosis *diagnosis, uint64_t now_ms)
{
    const struct publisher_counts *counts = &view->counts;
    enum cause cause = diagnosis->cause;
    if (cause == CAUSE_AMBIGUOUS)
        return TROUBLE_AMBIGUOUS;
    if (cause == CAUSE_DEAD)
        return now_ms < counts->last_error_ms + FAILED_LATELY_MS ? TROUBLE_DEAD_LETTERS
                                                                 : no_trouble;
    if (cause == CAUSE_NONE)
        return no_trouble;
    if (cause == CAUSE_PAUSED)
        return TROUBLE_PAUSED;
    if (cause == CAUSE_ABSENT || cause == CAUSE_CIRCUIT_OPEN || cause == CAUSE_BLOCKED ||
        cause == CAUSE_UNDECIDED || cause == CAUSE_FAILING)
        return TROUBLE_STUCK;
    return diagnosis->done_ms != 0 ? TROUBLE_CATCHING_UP : TROUBLE_LATE;
}

static uint32_t kept_of(const struct suspects *suspects)
{
    return suspects->count < BOUND_TROUBLES ? (uint32_t)suspects->count : BOUND_TROUBLES;
}

static void sort_in(void *context, const struct publisher_view *view)
{
    struct survey *survey = context;
    const struct diagnosis diagnosis =
        examine(view, &(struct publisher_activity){.known = false}, survey->now_ms);
    enum trouble_kind kind = kind_of(view, &diagnosis, survey->now_ms);
    if (kind == no_trouble && view->counts.backlog == 0)
        return;
    struct suspects *suspects = &survey->suspects[kind];
    uint64_t oldest_ms = view->counts.oldest_undelivered_ms;
    struct publisher_cursor place = {.rank = oldest_ms != 0 ? oldest_ms : UINT64_MAX,
                                     .id = view->publisher.id};
    uint32_t at = kept_of(suspects);
    for (; at > 0 && suspects->oldest[at - 1].rank > place.rank; at--)
        if (at < BOUND_TROUBLES)
            suspects->oldest[at] = suspects->oldest[at - 1];
    if (at < BOUND_TROUBLES)
        suspects->oldest[at] = place;
    suspects->count++;
}

static int read_views(struct survey *survey, struct view *view, struct suspects *suspects,
                      struct error *error)
{
    struct arena *arena = survey->list->arena;
    struct publisher_view *views = arena_take(arena, kept_of(suspects) * sizeof *views + 1);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < kept_of(suspects); i++)
        rc = query_publisher(view, suspects->oldest[i].id, arena, &views[i], error);
    if (rc == 0)
        suspects->views = views;
    return rc;
}

int survey_read_publishers(struct survey *survey, struct view *view, struct error *error)
{
    int rc = survey->reach.length == 0 ? query_each_busy(view, 0, sort_in, survey, error) : 0;
    for (uint32_t i = 0; rc == 0 && i < survey->reach_count; i++)
        rc = query_each_busy(view, survey->reach_ids[i], sort_in, survey, error);
    for (unsigned kind = 0; rc == 0 && kind <= no_trouble; kind++)
        rc = read_views(survey, view, &survey->suspects[kind], error);
    return rc;
}

static void add(struct survey *survey, const struct publisher_view *view, bool live,
                bool has_leader)
{
    struct trouble_list *list = survey->list;
    const struct publisher_activity activity =
        live ? service_activity(survey->service, view->publisher.id)
             : (struct publisher_activity){.known = false};
    const struct diagnosis diagnosis = examine(view, &activity, survey->now_ms);
    enum trouble_kind kind = kind_of(view, &diagnosis, survey->now_ms);
    struct trouble_entry *entry;
    /* Messages without another cause wait for a leader, which is a trouble of its own. */
    if (kind == no_trouble || (diagnosis.cause == CAUSE_QUEUED && !has_leader) ||
        (entry = troubles_add(list, kind)) == NULL)
        return;
    bool waits = diagnosis_holds(&diagnosis) && view->counts.backlog > 0;
    *entry = (struct trouble_entry){
        .topic = view->publisher.topic,
        .publisher_id = view->publisher.id,
        .since_ms = waits ? view->counts.oldest_undelivered_ms : 0,
        .text = troubles_print(list, "%s%s%s",
                               waits ? troubles_waiting(list, view->counts.backlog) : "",
                               waits ? " " : "", diagnosis.text),
        .detail = diagnosis.detail,
        .advice = diagnosis.advice,
        .command = troubles_print(list, "%s", diagnosis.command)};
}

void survey_add_publishers(struct survey *survey, bool live, bool has_leader)
{
    for (unsigned kind = 0; kind <= no_trouble; kind++) {
        const struct suspects *suspects = &survey->suspects[kind];
        for (uint32_t i = 0; suspects->views != NULL && i < kept_of(suspects); i++)
            add(survey, &suspects->views[i], live, has_leader);
        if (kind != no_trouble && (has_leader || kind != TROUBLE_LATE))
            survey->list->kinds[kind].count += suspects->count - kept_of(suspects);
    }
}
