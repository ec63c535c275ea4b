#include "storage/apply/downgrade.h"

#include "base/logger.h"
#include "storage/apply/machine.h"
#include "storage/db/drop.h"
#include "storage/model/feature_level.h"

/* Returns whether to drop the databases for blocks. That is not needed at the first feature level,
 * where the store is new or belongs to a version without a repair. Nor is it done if pages are
 * damaged, because a write could spread the damage. */
static bool needs_drop(const struct store *store)
{
    return store->level > FEATURE_LEVEL_FIRST && store->level < FEATURE_LEVEL_BLOCKS &&
           !atomic_load(&environment_damage(store->environment)->in_pages);
}

void downgrade_close_store(struct store *store)
{
    struct error error = {0};
    if (store != NULL && needs_drop(store)) {
        transaction_abort(&store->transaction);
        transaction_abort(&store->committer.transaction);
        if (drop_empty_databases(store->environment, DATABASE_THIN, &error) != 0)
            LOG_WARN("store", "cannot prepare the store for a downgrade: compact it after one",
                     FIELD_TEXT("error", error.text));
    }
    store_close(store);
}
