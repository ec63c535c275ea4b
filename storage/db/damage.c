#include "storage/db/damage.h"

#include <stddef.h>

void damage_note(struct damage *damage, const struct error *error)
{
    if (atomic_exchange(&damage->claimed, true))
        return;
    damage->first = *error;
    atomic_store(&damage->found, true);
}

bool damage_found(const struct damage *damage, struct error *ret_first)
{
    if (!atomic_load(&damage->found))
        return false;
    if (ret_first != NULL)
        *ret_first = damage->first;
    return true;
}

bool damage_is_final(const struct damage *damage)
{
    return (atomic_load(&damage->last_copy) && !atomic_load(&damage->in_pages)) ||
           !atomic_load(&damage->claimed);
}

bool damage_is_derived(enum database database)
{
    static const bool derived[DATABASE_COUNT] = {[DATABASE_LOG] = true,
                                                 [DATABASE_TOPIC_NAME] = true,
                                                 [DATABASE_TOPIC_PUBLISHER] = true,
                                                 [DATABASE_TARGET] = true,
                                                 [DATABASE_RETRY_DUE] = true,
                                                 [DATABASE_DELIVERY_STATE] = true,
                                                 [DATABASE_BLOCKED] = true,
                                                 [DATABASE_KEY_INDEX] = true,
                                                 [DATABASE_BLOCKED_FIRST] = true,
                                                 [DATABASE_SCHEDULE] = true,
                                                 [DATABASE_SCHEDULED_ID] = true,
                                                 [DATABASE_RELEASED] = true,
                                                 [DATABASE_GONE] = true,
                                                 [DATABASE_THIN] = true,
                                                 [DATABASE_IDEMPOTENCY_HASH] = true};
    return derived[database];
}
