/* When a member asks for votes, and when a leader makes way. None of this shortens the promise, so
 * the lease does not depend on it.
 *
 *     election timeouts since the leader was last heard
 *     0 ---------------- 1.0 ---- 1.1 ---------------- 1.7 ---->
 *        the promise              first turn, if its   first turn, if it is silent:
 *                                 connection closed    it may only be pausing
 *
 * The voters take turns by their ids, so they do not split the vote. Later rounds are random. */
#include "raft/core/replica_core.h"

enum {
    /* The tenth after the promise is for a voter that has heard the leader a little later. */
    CLOSED_TENTHS = 11,
    SILENT_TENTHS = 17,
    ROUND_FACTOR_MAX = 5, /* The core draws one to two timeouts, so a round lasts up to ten. */
    /* A leader that has resigned sits out all first turns: with its longer log it would win. */
    RESIGNED_TIMEOUTS = 3,
};

/* --- Followers --- */

/* The turns begin after the leader's id, and wrap around. */
static void take_turn(struct replica *replica, unsigned tenths)
{
    struct raft *raft = &replica->raft;
    uint64_t leader = replica->followed_id;
    unsigned timeout_ms = replica->options.election_timeout_ms;
    unsigned voters = 0;
    unsigned earlier = 0;
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        const struct raft_server *server = &raft->configuration.servers[i];
        if (server->role != RAFT_VOTER)
            continue;
        voters++;
        earlier += server->id != leader && server->id - leader < raft->id - leader;
    }
    if (raft_state(raft) == RAFT_FOLLOWER && voters > 0)
        guard_set_election_wait(raft, timeout_ms * tenths / 10 + timeout_ms * earlier / voters);
}

void replica_await_turn(struct replica *replica)
{
    take_turn(replica, SILENT_TENTHS);
}

/* --- Candidates --- */

/* The random part grows too. Candidates that begin within one write of each other split the vote. */
void replica_prolong_round(struct replica *replica, unsigned failed_ms)
{
    unsigned factor = 1 + failed_ms / replica->options.election_timeout_ms;
    if (factor > ROUND_FACTOR_MAX)
        factor = ROUND_FACTOR_MAX;
    if (factor > 1)
        guard_set_election_wait(&replica->raft, factor * guard_round_ms(&replica->raft));
}

/* --- Paths --- */

struct tally {
    unsigned majority;
    unsigned others[REPLICA_PATH_OPEN + 1]; /* The other voters, by their paths. */
    unsigned voters;
};

static struct tally tally_paths(const struct replica *replica, replica_path_to path_to,
                                void *context)
{
    const struct raft_configuration *configuration = &replica->raft.configuration;
    struct tally tally = {0};
    for (unsigned i = 0; i < configuration->n; i++) {
        const struct raft_server *server = &configuration->servers[i];
        if (server->role != RAFT_VOTER)
            continue;
        tally.voters++;
        if (server->id != replica->raft.id)
            tally.others[path_to(context, server->id)]++;
    }
    tally.majority = tally.voters / 2 + 1;
    return tally;
}

/* Without a majority, rounds do not fail for slow disks. A long one would delay the election when
 * the network returns. */
static void shorten_round(struct replica *replica, const struct tally *tally)
{
    unsigned timeout_ms = replica->options.election_timeout_ms;
    unsigned round_ms = guard_round_ms(&replica->raft);
    if (round_ms > 0 && tally->voters - tally->others[REPLICA_PATH_CLOSED] < tally->majority)
        guard_set_election_wait(&replica->raft, timeout_ms + round_ms % timeout_ms);
}

/* Stepping down helps only if the others can elect a leader among themselves. */
static bool is_in_the_way(const struct tally *tally)
{
    unsigned open = tally->others[REPLICA_PATH_OPEN];
    return 1 + open < tally->majority &&
           open + tally->others[REPLICA_PATH_BLOCKED] >= tally->majority;
}

/* It cannot transfer, since nobody gets its log. The core steps down only for a later term. */
static void resign(struct replica *replica, uint64_t now_ms)
{
    struct raft_message later = {
        .type = RAFT_APPEND_ENTRIES_RESULT,
        .server_id = replica->raft.id,
        .server_address = "",
        .append_entries_result = guard_stale_answer(raft_current_term(&replica->raft) + 1),
    };
    struct raft_event event = {.type = RAFT_RECEIVE};
    event.receive.message = &later;
    int rc = replica_step(replica, now_ms, &event);
    if (rc != 0)
        replica_fail(replica, rc, "a later term");
    replica->promise_until_ms =
        now_ms + (uint64_t)RESIGNED_TIMEOUTS * replica->options.election_timeout_ms;
}

bool replica_watch_paths(struct replica *replica, uint64_t now_ms, replica_path_to path_to,
                         void *context)
{
    struct replica_status status = replica_status(replica);
    if (status.state == RAFT_FOLLOWER) {
        if (status.leader_id != 0 && path_to(context, status.leader_id) == REPLICA_PATH_CLOSED)
            take_turn(replica, CLOSED_TENTHS);
        return false;
    }
    struct tally tally = tally_paths(replica, path_to, context);
    shorten_round(replica, &tally);
    if (status.state != RAFT_LEADER || !is_in_the_way(&tally))
        return false;
    resign(replica, now_ms);
    return true;
}
