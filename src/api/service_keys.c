/* The leader's warning that few idempotency keys are left. It counts them only after some were used,
 * because expired ones stay in the store until new ones come. */
#include "service_internal.h"

#include "base/logger.h"

enum { WARN_PERCENT = 80, LOG_EVERY_MS = 60 * 60 * 1000 };

static int run_count(struct service_read *read, struct view *view, struct error *error)
{
    return query_idempotency_keys(view, &read->id, error);
}

static bool take_count(struct service_read *read)
{
    struct service *service = read->service;
    uint64_t most = proposer_keys_max(service->parts.proposer);
    service->keys.reading = false;
    service->keys.used |=
        read->result.code != 0 || read->result.applied_index <= service->keys.used_after;
    if (read->result.code != 0 || read->id * 100 < most * WARN_PERCENT)
        return true;
    notices_keys_low(service->parts.notices, service->parts.node_id, read->now_ms);
    if (read->now_ms - service->keys.warned_ms < LOG_EVERY_MS)
        return true;
    service->keys.warned_ms = read->now_ms;
    LOG_WARN("node", "few idempotency keys are left: raise --max-idempotency-keys",
             FIELD_U64("keys", read->id), FIELD_U64("limit", most));
    return true;
}

void service_key_applied(struct service *service)
{
    service->keys.used = true;
    service->keys.used_after = catalog_applied_index(service->parts.catalog);
}

void service_watch_keys(struct service *service)
{
    if (!service->keys.used || service->keys.reading || service->shutting_down ||
        !cluster_status(service->parts.cluster).leading)
        return;
    struct service_read *read = service_read_new(service, 0, run_count);
    read->then = take_count;
    service->keys.used = false;
    service->keys.reading = true;
    /* Any commit will do: one for each count would be most of what a quiet node writes. */
    service_read_behind(read, 0);
}
