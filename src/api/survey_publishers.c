/* The troubles of publishers, from their diagnoses. A reader thread sorts all publishers
 * with unfinished work by the kind of trouble that the store shows. The loop then diagnoses
 * the first few of each kind again, with the live state of delivery. The others are only
 * counted. */
#include "survey.h"

#include "http/rules/publisher_trouble.h"
#include "storage/model/pause.h"

/* Dead letters may be kept for months, so they are a trouble only this long after their
 * publisher's last failure. */
enum { FAILED_LATELY_MS = 60 * 60 * 1000 };
static const enum trouble_kind no_trouble = TROUBLE_KIND_COUNT;

/* Diagnoses a publisher. Without a backlog, its pause or open circuit is ignored, so that
 * these do not hide ambiguous or dead messages. An idle link's open circuit still counts,
 * because its centre will report the site as silent. */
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
    /* A request within its timeout is no trouble, unless messages wait behind it. */
    if (cause == CAUSE_NONE || (cause == CAUSE_UNANSWERED && counts->backlog <= counts->open))
        return no_trouble;
    if (cause == CAUSE_PAUSED)
        return TROUBLE_PAUSED;
    if (cause == CAUSE_ABSENT || cause == CAUSE_CIRCUIT_OPEN || cause == CAUSE_BLOCKED ||
        cause == CAUSE_UNDECIDED || cause == CAUSE_FAILING)
        return TROUBLE_STUCK;
    return diagnosis->done_ms != 0 || diagnosis_is_replay(view, diagnosis->cause)
               ? TROUBLE_CATCHING_UP
               : TROUBLE_LATE;
}

/* Returns how many publishers of a kind are diagnosed again. More of the late ones are,
 * because the store cannot tell them from those that catch up or whose receiver is absent. */
static uint32_t kept_max(enum trouble_kind kind)
{
    return kind == TROUBLE_LATE ? BOUND_LIST_LIMIT : BOUND_TROUBLES;
}

static void count_held(struct survey *survey, const struct publisher_view *view)
{
    struct held *held = table_get(&survey->held, view->publisher.topic_id);
    uint64_t count = view->counts.backlog + view->counts.dead + view->counts.ambiguous;
    if (held == NULL) {
        held = arena_take(survey->list->arena, sizeof *held);
        *held = (struct held){0};
        table_set(&survey->held, view->publisher.topic_id, held);
    }
    held->all += count;
    if (count > held->most) {
        held->most = count;
        held->publisher_id = view->publisher.id;
    }
    if (view->publisher.options.filter.length > 0)
        count = view->counts.retrying + view->counts.dead + view->counts.ambiguous;
    if (count > held->most_certain) {
        held->most_certain = count;
        held->certain_id = view->publisher.id;
    }
}

static void sort_in(void *context, const struct publisher_view *view)
{
    struct survey *survey = context;
    count_held(survey, view);
    if (pause_is_abandoned(&view->publisher, survey->abandoned_ms))
        return;
    const struct diagnosis diagnosis =
        examine(view, &(struct publisher_activity){.known = false}, survey->now_ms);
    enum trouble_kind kind = kind_of(view, &diagnosis, survey->now_ms);
    if (kind == no_trouble && view->counts.backlog == 0)
        return;
    struct suspects *suspects = &survey->suspects[kind];
    uint64_t oldest_ms = view->counts.oldest_undelivered_ms;
    struct publisher_cursor place = {.rank = publisher_trouble_rank(&view->publisher, oldest_ms),
                                     .id = view->publisher.id};
    uint32_t most = kept_max(kind);
    if (suspects->oldest == NULL)
        suspects->oldest = arena_take(survey->list->arena, most * sizeof *suspects->oldest);
    uint32_t at = suspects->kept;
    for (; at > 0 && suspects->oldest[at - 1].rank > place.rank; at--)
        if (at < most)
            suspects->oldest[at] = suspects->oldest[at - 1];
    if (at < most)
        suspects->oldest[at] = place;
    suspects->kept += suspects->kept < most;
    suspects->count++;
}

static int read_views(struct survey *survey, struct view *view, struct suspects *suspects,
                      struct error *error)
{
    struct arena *arena = survey->list->arena;
    struct publisher_view *views = arena_take(arena, suspects->kept * sizeof *views + 1);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < suspects->kept; i++)
        rc = query_publisher(view, suspects->oldest[i].id, arena, &views[i], error);
    if (rc == 0)
        suspects->views = views;
    return rc;
}

/* Counts a publisher for its host, unless it is among those that the loop diagnoses again
 * and counts then. */
static void count_unkept(void *context, const struct publisher_view *view)
{
    struct survey *survey = context;
    if (pause_is_abandoned(&view->publisher, survey->abandoned_ms))
        return;
    const struct diagnosis diagnosis =
        examine(view, &(struct publisher_activity){.known = false}, survey->now_ms);
    enum trouble_kind kind = kind_of(view, &diagnosis, survey->now_ms);
    const struct suspects *suspects = &survey->suspects[kind];
    for (uint32_t i = 0; i < suspects->kept; i++)
        if (suspects->oldest[i].id == view->publisher.id)
            return;
    host_troubles_count(&survey->hosts, kind, view, &diagnosis);
}

static int each_busy(struct survey *survey, struct view *view, publisher_visit *visit,
                     struct error *error)
{
    int rc = survey->reach.length == 0 ? query_each_busy(view, 0, visit, survey, error) : 0;
    for (uint32_t i = 0; rc == 0 && i < survey->reach_count; i++)
        rc = query_each_busy(view, survey->reach_ids[i], visit, survey, error);
    return rc;
}

int survey_read_publishers(struct survey *survey, struct view *view, struct error *error)
{
    bool has_unkept = false;
    int rc = each_busy(survey, view, sort_in, error);
    for (unsigned kind = 0; rc == 0 && kind <= no_trouble; kind++) {
        struct suspects *suspects = &survey->suspects[kind];
        has_unkept |= kind != no_trouble && suspects->count > suspects->kept;
        rc = read_views(survey, view, suspects, error);
    }
    return rc == 0 && has_unkept && survey->hosts.list != NULL
               ? each_busy(survey, view, count_unkept, error)
               : rc;
}

static void add(struct survey *survey, enum trouble_kind kind, const struct publisher_view *view,
                const struct diagnosis *diagnosis)
{
    struct trouble_list *list = survey->list;
    struct trouble_entry *entry = kind != no_trouble ? troubles_add(list, kind) : NULL;
    host_troubles_count(&survey->hosts, kind, view, diagnosis);
    if (entry == NULL)
        return;
    bool waits = diagnosis_holds(diagnosis) && view->counts.backlog > 0;
    uint64_t unexamined = waits ? view->counts.unexamined : 0;
    *entry = (struct trouble_entry){
        .topic = view->publisher.topic,
        .publisher_id = view->publisher.id,
        .since_ms = waits ? view->counts.oldest_undelivered_ms : 0,
        .title = publisher_trouble_title(list, view, diagnosis->cause),
        .remedy = diagnosis->advice,
        .messages = publisher_trouble_messages(view, diagnosis),
        .unexamined = unexamined,
        .text = troubles_print(list, "%s%s%s%s", unexamined > 0 ? "Up to " : "",
                               waits ? troubles_waiting(list, view->counts.backlog) : "",
                               waits ? " " : "", diagnosis->text),
        .detail = diagnosis->detail,
        .advice = diagnosis->advice,
        .command = troubles_print(list, "%s", diagnosis->command)};
}

/* Adds the trouble of a publisher's ambiguous or dead messages. A shrinking backlog is only
 * a note, and must not hide them. */
static void add_given_up(struct survey *survey, struct publisher_view idle)
{
    idle.counts.backlog = 0;
    const struct diagnosis diagnosis =
        examine(&idle, &(struct publisher_activity){.known = false}, survey->now_ms);
    add(survey, kind_of(&idle, &diagnosis, survey->now_ms), &idle, &diagnosis);
}

/* Adds the publisher's trouble, and returns its kind. */
static enum trouble_kind judge(struct survey *survey, const struct publisher_view *view, bool live,
                               bool has_leader)
{
    const struct publisher_activity activity =
        live ? service_activity(survey->service, view->publisher.id)
             : (struct publisher_activity){.known = false};
    const struct diagnosis diagnosis = examine(view, &activity, survey->now_ms);
    /* These messages only wait for a leader, and its absence is reported separately. */
    if (diagnosis.cause == CAUSE_QUEUED && !has_leader)
        return no_trouble;
    enum trouble_kind kind = kind_of(view, &diagnosis, survey->now_ms);
    add(survey, kind, view, &diagnosis);
    if (kind == TROUBLE_CATCHING_UP)
        add_given_up(survey, *view);
    return kind;
}

void survey_add_publishers(struct survey *survey, bool live, bool has_leader)
{
    for (enum trouble_kind kind = 0; kind <= no_trouble; kind++) {
        const struct suspects *suspects = &survey->suspects[kind];
        /* The publishers that were only counted keep this kind if one that was diagnosed
         * again confirms it. Otherwise they get the kind of the last one. So each counted
         * kind also has a described example. */
        enum trouble_kind others = no_trouble;
        for (uint32_t i = 0; suspects->views != NULL && i < suspects->kept; i++) {
            enum trouble_kind found = judge(survey, &suspects->views[i], live, has_leader);
            if (others != kind)
                others = found;
        }
        if (others != no_trouble && (has_leader || kind != TROUBLE_LATE))
            survey->list->kinds[others].count += suspects->count - suspects->kept;
    }
}
