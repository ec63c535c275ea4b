/* Reports the files that the members cannot reload. Each member's log has the cause. */
#include "survey.h"

#include "base/clock.h"
#include "http/rules/reload_faults.h"

static void add(struct survey *survey, uint32_t node_id, enum reloaded_file file, bool is_detached)
{
    const char *flags = reloaded_traits[file].flags;
    struct trouble_entry *entry = troubles_add(survey->list, TROUBLE_RELOAD);
    if (entry == NULL)
        return;
    entry->node_id = node_id;
    entry->title = troubles_print(survey->list, "Node %u cannot reload %s", node_id, flags);
    entry->text = troubles_print(
        survey->list,
        is_detached ? "It cannot reload %s: the file was replaced, but its mount shows the old one."
        : file == RELOADED_TOKENS ? "It cannot reload %s, so tokens may be refused, or a change "
                                    "may not have taken effect."
                                  : "It cannot reload %s, so the change has not taken effect.",
        flags);
    entry->advice = is_detached ? "Mount the file's directory instead of the file, and restart "
                                  "the container."
                                : "Correct the file or its owner before the node restarts. The "
                                  "node's log has the cause.";
    entry->remedy = entry->advice;
    /* Other members report only which files they cannot reload. */
    const struct service_parts *parts = &survey->service->parts;
    if (node_id == parts->node_id && !is_detached)
        entry->detail =
            arena_copy(survey->list->arena, slice_text(parts->reload_faults->causes[file].text));
}

void survey_check_files(struct survey *survey, const struct backend_member *member)
{
    const struct service_parts *parts = &survey->service->parts;
    const struct peer_report *report = peers_find(gateway_peers(parts->gateway), member->id);
    uint32_t refused = 0, detached = 0;
    if (member->id == parts->node_id) {
        refused = reload_faults_refused(parts->reload_faults, clock_ms());
        detached = parts->reload_faults->detached;
    } else if (peer_report_is_fresh(report, clock_ms())) {
        refused = report->figures.refused_files;
        detached = report->figures.detached_files;
    }
    for (unsigned i = 0; i < RELOADED_FILES; i++)
        if (((refused | detached) >> i & 1) != 0)
            add(survey, member->id, (enum reloaded_file)i, (detached >> i & 1) != 0);
}
