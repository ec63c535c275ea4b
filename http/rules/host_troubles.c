#include "http/rules/host_troubles.h"

#include "http/rules/publisher_trouble.h"
#include "storage/model/pause.h"
#include "storage/model/target_host.h"

#include <search.h>

/* A diagnosis names a 410 in its text, which is not shown for a host. */
static struct slice detail_of(enum trouble_kind kind, const struct publisher_view *view,
                              const struct diagnosis *diagnosis)
{
    if (kind == TROUBLE_DEAD_LETTERS)
        return view->counts.dead_error.response;
    return diagnosis->cause == CAUSE_PAUSED && pause_cause(&view->publisher) == PAUSE_GONE
               ? view->publisher.pause_reason
               : diagnosis->detail;
}

static int compare(const void *left, const void *right)
{
    const struct host_trouble *a = left, *b = right;
    int order = a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->host, b->host);
    if (order == 0)
        order = strcmp(a->cause, b->cause);
    return order != 0 ? order : strcmp(a->pause_reason, b->pause_reason);
}

static struct host_trouble *find_or_add(struct host_troubles *hosts, struct host_trouble key)
{
    struct host_trouble **found = tfind(&key, &hosts->tree, compare);
    if (found != NULL)
        return *found;
    struct host_trouble *added = arena_take(hosts->list->arena, sizeof *added);
    *added = key;
    added->host = troubles_print(hosts->list, "%s", key.host);
    added->cause = troubles_print(hosts->list, "%s", key.cause);
    added->pause_reason = troubles_print(hosts->list, "%s", key.pause_reason);
    tsearch(added, &hosts->tree, compare);
    return added;
}

void host_troubles_count(struct host_troubles *hosts, enum trouble_kind kind,
                         const struct publisher_view *view, const struct diagnosis *diagnosis)
{
    struct trouble_list *list = hosts->list;
    const struct publisher_counts *counts = &view->counts;
    struct arena scratch = {0};
    char cause[PUBLISHER_TROUBLE_CAUSE_SIZE];
    if (list == NULL || kind == TROUBLE_KIND_COUNT)
        return;
    struct slice host = target_host(view->publisher.options.target, &scratch);
    struct slice reason = arena_copy(
        &scratch, diagnosis->cause == CAUSE_PAUSED ? view->publisher.pause_reason : slice_text(""));
    struct host_trouble *trouble = find_or_add(
        hosts,
        (struct host_trouble){.kind = kind,
                              .host = (const char *)host.data,
                              .pause_reason = (const char *)reason.data,
                              .cause = publisher_trouble_cause(view, diagnosis->cause, cause)});
    arena_close(&scratch);
    bool waits = diagnosis_holds(diagnosis);
    uint64_t since_ms = waits ? counts->oldest_undelivered_ms : 0;
    trouble->messages += publisher_trouble_messages(view, diagnosis);
    trouble->unexamined += waits ? counts->unexamined : 0;
    uint64_t rank = publisher_trouble_rank(&view->publisher, since_ms);
    if (trouble->publishers++ > 0 && rank >= trouble->first_rank)
        return;
    trouble->has_own = view->publisher.options.of_customer != CUSTOMER_YES;
    trouble->first_rank = rank;
    trouble->diagnosis = cause_text(diagnosis->cause);
    trouble->needs_operator = diagnosis->needs_operator;
    trouble->customer_advice = diagnosis->customer_advice;
    const char *title = trouble->first.title != NULL
                            ? trouble->first.title
                            : publisher_trouble_title(list, view, diagnosis->cause);
    trouble->first =
        (struct trouble_entry){.topic = arena_copy(list->arena, view->publisher.topic),
                               .publisher_id = view->publisher.id,
                               .since_ms = since_ms,
                               .title = title,
                               .remedy = diagnosis->advice,
                               .text = troubles_print(list, "%s", diagnosis->text),
                               .detail = arena_copy(list->arena, detail_of(kind, view, diagnosis)),
                               .advice = diagnosis->advice,
                               .command = troubles_print(list, "%s", diagnosis->command)};
}

static bool comes_before(const struct host_trouble *a, const struct host_trouble *b)
{
    if (a->has_own != b->has_own)
        return a->has_own;
    return a->publishers != b->publishers ? a->publishers > b->publishers : compare(a, b) < 0;
}

static void rank(struct trouble_group *group, const struct host_trouble *trouble)
{
    for (uint32_t i = 0; i < group->host_count; i++) {
        const struct host_trouble *other = group->hosts[i];
        if (comes_before(trouble, other)) {
            group->hosts[i] = trouble;
            trouble = other;
        }
    }
    if (group->host_count < BOUND_TROUBLES)
        group->hosts[group->host_count++] = trouble;
}

void host_troubles_end(struct host_troubles *hosts)
{
    while (hosts->tree != NULL) {
        const struct host_trouble *root = *(struct host_trouble **)hosts->tree;
        rank(&hosts->list->kinds[root->kind], root);
        tdelete(root, &hosts->tree, compare);
    }
}
