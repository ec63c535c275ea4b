/* Suggests how to free a store that is full of settled messages: by a quota for the topic
 * that has the most of them.
 *
 * It is offered only where it removes nothing that anybody waits for. So the topic has
 * WHEN_FULL_FORGET_SETTLED, a publisher, no link and no waiting replay, and the quota is above its
 * unsettled bytes. */
#include "survey.h"

#include "storage/query/query_replay.h"

#include <inttypes.h>
#include <sys/param.h>

enum {
    MIB = 1024 * 1024,
    /* The share of the store's space to get down to. Above it, `status` warns. */
    WANTED_PERCENT = 75,
    KEPT_SHARE = 4, /* The quota keeps a quarter of the settled bytes, as space for new messages. */
    GAIN_PERCENT_MIN = 1, /* A quota that would leave less of the space free is not offered. */
};

void survey_prepare_quota(struct survey *survey)
{
    const struct writer_statistics *store = service_statistics(survey->service);
    const struct watermarks *limits = &survey->service->parts.watermarks;
    bool refuses = watermarks_reason(store, limits) != NULL ||
                   survey->service->parts.disk_watch->refuses_topic;
    if (survey->reach.length > 0 || !refuses)
        return;
    uint64_t disk = store->space.file_bytes + store->disk_free_bytes;
    uint64_t space = watermarks_capacity(store, limits, disk - MIN(disk, limits->free_bytes_min));
    uint64_t used = MAX(watermarks_used(store), space);
    survey->quota =
        (struct quota_offer){.work = BOUND_READ_RECORDS,
                             .least_bytes = used - space / 100 * (100 - GAIN_PERCENT_MIN),
                             .wanted_bytes = used - space / 100 * WANTED_PERCENT};
    /* A quota counts bytes before compression. */
    uint64_t percent = 100 + store->packing.saved_bytes / (used / 100 + 1);
    survey->quota.least_bytes = survey->quota.least_bytes * percent / 100;
    survey->quota.wanted_bytes = survey->quota.wanted_bytes * percent / 100;
}

/* Finds out whether a link or a replay may yet send the topic's settled messages. */
static int is_needed(struct view *view, const struct topic *topic, uint32_t *work, bool *ret_needed,
                     struct error *error)
{
    struct arena arena = {0};
    struct replay_needs needs = {0};
    int rc = query_topic_has_link(view, topic, ret_needed, error);
    if (rc == 0)
        rc = query_replay_needs(view, &arena, &needs, error);
    for (uint32_t i = 0; i < needs.count; i++)
        *ret_needed |= needs.all[i].topic_id == topic->id;
    *work -= (uint32_t)MIN(*work, needs.rows);
    arena_close(&arena);
    return rc;
}

int survey_rank_quota(struct survey *survey, struct view *view, const struct topic *topic,
                      struct error *error)
{
    struct quota_offer *offer = &survey->quota;
    const struct held *held = table_get(&survey->held, topic->id);
    uint64_t unsettled = topic->bytes;
    bool needed;
    if (offer->work <= (held != NULL ? held->most : 0) || topic->publishers == 0 ||
        topic->options.when_full != WHEN_FULL_FORGET_SETTLED ||
        topic->bytes <= MAX(offer->least_bytes, offer->settled_bytes))
        return 0;
    int rc = is_needed(view, topic, &offer->work, &needed, error);
    if (rc == 0 && !needed)
        rc = query_unsettled_bytes(view, topic, &offer->work, &unsettled, error);
    uint64_t settled = topic->bytes - unsettled;
    uint64_t freed = MIN(offer->wanted_bytes, settled - settled / KEPT_SHARE);
    uint64_t mib = (topic->bytes - freed) / MIB + 1;
    if (settled > offer->settled_bytes && mib * MIB + offer->least_bytes <= topic->bytes) {
        offer->topic_id = topic->id;
        offer->settled_bytes = settled;
        offer->mib = mib;
    }
    return rc;
}

bool survey_offer_quota(struct survey *survey, struct trouble_entry *entry)
{
    struct trouble_list *list = survey->list;
    const struct quota_offer *offer = &survey->quota;
    const struct topic *topic = catalog_topic(survey->service->parts.catalog, offer->topic_id);
    if (topic == NULL || offer->settled_bytes < list->holder.bytes)
        return false;
    /* A quota frees little in compressed blocks, which are repacked only once a quarter of
     * a block is removed. */
    const struct store_packing *packing = &service_statistics(survey->service)->packing;
    if (offer->settled_bytes < (packing->block_bytes + packing->saved_bytes) / 3)
        return false;
    uint64_t before = topic->options.max_backlog_bytes;
    if (before != 0 && before <= offer->mib * MIB) /* The quota has just been set. */
        return false;
    list->quota_topic = arena_copy(list->arena, topic->options.name);
    const char *name = (const char *)list->quota_topic.data;
    entry->remedy = troubles_print(
        list,
        "Give topic %s a quota of %" PRIu64
        " MiB, which permanently removes its oldest delivered or discarded messages.",
        name, offer->mib);
    entry->advice = troubles_print(
        list,
        "%s To make space at once, give topic %s a quota of %" PRIu64
        " MiB. That permanently removes its oldest settled messages, but no undelivered one. "
        "Afterwards, `postoffice topic change %s --max-backlog-bytes %s` %s.",
        entry->advice, name, offer->mib, name,
        before == 0 ? "\"\"" : troubles_print(list, "%" PRIu64, before),
        before == 0 ? "lifts the quota" : "restores its present quota");
    entry->command = troubles_print(
        list, "postoffice topic change %s --max-backlog-bytes %" PRIu64 "MiB", name, offer->mib);
    return true;
}
