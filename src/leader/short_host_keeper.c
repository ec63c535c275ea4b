#include "short_host_keeper.h"

#include "base/clock.h"
#include "src/targets/address/reached_hosts.h"
#include "storage/model/feature_level.h"
#include "storage/model/short_hosts.h"

void short_host_keeper_applied(struct short_host_keeper *keeper, const struct applied *applied)
{
    if (applied->type == COMMAND_SHORT_HOST)
        keeper->is_loaded = false;
}

/* After a failure the host must not count as known, so that its next success proposes it again. */
static void on_proposed(void *context, uint64_t, int code, uint64_t, const struct command_result *)
{
    struct short_host_keeper *keeper = context;
    if (code != 0)
        keeper->is_loaded = false;
}

static void propose(struct short_host_keeper *keeper, uint64_t hash)
{
    command_short_host_encode(proposer_begin(keeper->proposer), clock_wall_ms(), &hash);
    proposer_end(keeper->proposer, on_proposed, keeper, 0);
}

void short_host_keeper_turn(struct short_host_keeper *keeper)
{
    uint64_t hash;
    if (!keeper->is_loaded)
        reached_hosts_load(catalog_short_hosts(keeper->catalog));
    keeper->is_loaded = true;
    while (proposer_check(keeper->proposer, 0) == 0 && reached_hosts_take(&hash)) {
        if (catalog_identity(keeper->catalog)->level < FEATURE_LEVEL_SURE_HOSTS)
            propose(keeper, hash);
        propose(keeper, short_host_sure(hash));
    }
}
