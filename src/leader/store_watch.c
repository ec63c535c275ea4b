#include "store_watch.h"

#include "base/clock.h"
#include "base/logger.h"

enum {
    CHECKS_PER_TIMEOUT = 2,
    /* Four election timeouts, and four seconds at least: a commit of the store may take long on a
     * slow disk, which the other members have, too. */
    STALLED_CHECKS = 8,
    CHECK_MS_MIN = 500,
};

static void on_transferred(void *context, const struct error *error)
{
    (void)context;
    if (error->code != 0)
        LOG_WARN("store", "the store is stalled, and leadership cannot be transferred",
                 FIELD_TEXT("reason", error->text));
}

uint32_t store_watch_successor(const struct store_watch *watch, uint64_t now_ms)
{
    struct cluster_member members[PEERS_MAX];
    unsigned count = cluster_members(watch->cluster, members, PEERS_MAX);
    uint64_t most = catalog_applied_index(watch->catalog);
    uint32_t chosen = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct peer_report *report = peers_find(watch->peers, members[i].node_id);
        if (members[i].voter && members[i].state == CLUSTER_MEMBER_FOLLOWER && report != NULL &&
            peer_report_is_fresh(report, now_ms) && report->applied_index > most) {
            most = report->applied_index;
            chosen = members[i].node_id;
        }
    }
    return chosen;
}

/* A transfer fails on a node that does not lead. */
static void on_timer(uv_timer_t *timer)
{
    struct store_watch *watch = timer->data;
    uint64_t check_ms = uv_timer_get_repeat(timer);
    if (stall_ms(&watch->entries, clock_ms(), 2 * check_ms) < STALLED_CHECKS * check_ms)
        return;
    uint32_t successor = store_watch_successor(watch, clock_ms());
    if (successor != 0 && cluster_transfer_for_stall(watch->cluster, successor, &watch->entries,
                                                     on_transferred, watch) == 0)
        LOG_WARN("store", "the store is stalled; transferring leadership",
                 FIELD_U64("entries", watch->entries.pending));
}

void store_watch_start(struct store_watch *watch, uv_loop_t *loop, struct cluster *cluster,
                       const struct peers *peers, const struct catalog *catalog,
                       uint32_t election_timeout_ms)
{
    watch->cluster = cluster;
    watch->peers = peers;
    watch->catalog = catalog;
    uv_timer_init(loop, &watch->timer);
    watch->timer.data = watch;
    uint64_t check_ms = election_timeout_ms / CHECKS_PER_TIMEOUT;
    if (check_ms < CHECK_MS_MIN)
        check_ms = CHECK_MS_MIN;
    uv_timer_start(&watch->timer, on_timer, check_ms, check_ms);
}

void store_watch_close(struct store_watch *watch)
{
    uv_close((uv_handle_t *)&watch->timer, NULL);
}
