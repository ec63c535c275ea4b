/* How this node notices that it has no part in the log (yet, or any more), and
 * what it then has to say at the door of another one (door.h). */
#include "raft/cluster_inside.h"

#include "base/clock.h"
#include "base/logger.h"

#include <inttypes.h>
#include <string.h>

enum {
    /* Without a leader for so long a node asks why. */
    UNHEARD_MS = 5000,
    /* After it was told that it may have been removed. */
    DOUBT_MS = 10000,
    TELL_BEHIND_MS = 1000,
};

/* --- Joining ------------------------------------------------------------ */

void outside_join(struct cluster *cluster, const struct error *reason)
{
    struct error error = {0};
    if (cluster->founding_now || cluster->home.joins)
        return;
    if (cluster_home_join(&cluster->home, &error) != 0) {
        cluster_fail(cluster, &error);
        return;
    }
    LOG_WARN("raft",
             "the first members have a cluster that this node's directory does "
             "not belong to: it asks to be taken in as an empty member",
             FIELD_U64("node", cluster->options.node_id),
             FIELD_TEXT("reason", reason->text));
    members_leave_all(cluster);
    cluster->waits_for = (struct error){0};
}

/* --- What to ask -------------------------------------------------------- */

/* The address in the log is another one than this node has now. */
static bool has_moved(const struct cluster *cluster)
{
    uint64_t id = vote_raft_id(&cluster->home.vote);
    if (!addresses_has_own(cluster))
        return false;
    for (unsigned i = 0; i < replica_members(cluster->replica); i++) {
        struct replica_member member = replica_member(cluster->replica, i);
        if (member.id == id)
            return strcmp(member.address, cluster->options.address) != 0;
    }
    return false;
}

static bool is_unheard(const struct cluster *cluster, uint64_t now_ms)
{
    uint64_t limit = 3 * (uint64_t)cluster->options.election_timeout_ms;
    if (cluster->left_ms != 0 && now_ms - cluster->left_ms < DOUBT_MS)
        return true;
    return now_ms - cluster->led_ms >=
           (limit > UNHEARD_MS ? limit : UNHEARD_MS);
}

void cluster_begin_life(struct cluster *cluster)
{
    struct error error = {0};
    if (cluster->replica == NULL && !cluster->closing &&
        cluster_home_join(&cluster->home, &error) != 0)
        cluster_fail(cluster, &error);
}

void cluster_join(struct cluster *cluster)
{
    struct error reason = {0};
    error_set(&reason, ERR_STALE, "another first member has a cluster");
    if (cluster->replica == NULL && !cluster->closing)
        outside_join(cluster, &reason);
}

const char *cluster_successor(const struct cluster *cluster)
{
    return cluster->replica == NULL || cluster->transport == NULL
               ? NULL
               : transport_successor(cluster->transport);
}

bool cluster_seeks(const struct cluster *cluster, struct door_request *ret)
{
    if (cluster->closing || cluster->failed || cluster->home.removed)
        return false;
    *ret = (struct door_request){.wish = DOOR_WANTS_STATE};
    strncpy(ret->address, cluster->options.address, sizeof ret->address - 1);
    if (cluster->replica == NULL) {
        ret->empty = true;
        ret->raft_id = cluster_home_newcomer(&cluster->home);
        if (!cluster->home.joins)
            ret->wish = DOOR_PROBES;
        return cluster->home.joins || founders_are_served(cluster);
    }
    struct replica_status status = replica_status(cluster->replica);
    ret->raft_id = vote_raft_id(&cluster->home.vote);
    ret->last_index = status.last_index;
    if (cluster_successor(cluster) != NULL)
        return true;
    bool lacks = cluster->behind || has_moved(cluster) ||
                 is_unheard(cluster, clock_ms());
    /* A copy of the state mends damage, too. */
    ret->leaves = cluster->leaves && !lacks;
    return status.state != RAFT_LEADER && (lacks || cluster->leaves);
}

void cluster_visitor(const struct cluster *cluster, struct door_visitor *ret)
{
    *ret = (struct door_visitor){.level = cluster->options.level,
                                 .tls = cluster->options.tls};
    if (cluster->transport != NULL) {
        ret->credentials =
            secure_share(transport_credentials(cluster->transport));
        handshake_key_set(&ret->key, transport_secret(cluster->transport));
    }
    if (cluster->home.vote.stage == VOTE_SERVING)
        members_cluster_id(cluster, ret->cluster_id);
}

/* --- Noticing ----------------------------------------------------------- */

/* A leader that has moved is a member like others. */
static void move_leader(struct cluster *cluster, uint64_t now_ms)
{
    struct error error = {0};
    const struct replica_newcomer own = {.id =
                                             vote_raft_id(&cluster->home.vote),
                                         .address = cluster->options.address};
    if (cluster->leading_term != 0 && has_moved(cluster))
        (void)replica_admit(cluster->replica, now_ms, &own, &error);
}

void outside_look(struct cluster *cluster, uint64_t now_ms)
{
    if (replica_status(cluster->replica).leader_id != 0)
        cluster->led_ms = now_ms;
    move_leader(cluster, now_ms);
}

void outside_tell_behind(struct cluster *cluster, struct member *member,
                         uint64_t now_ms)
{
    if (now_ms - member->told_behind_ms < TELL_BEHIND_MS)
        return;
    member->told_behind_ms = now_ms;
    members_say(cluster, member->node_id, CALL_BEHIND, NULL, 0);
}

void outside_hear_behind(struct cluster *cluster, uint64_t from)
{
    if (cluster->replica == NULL || cluster->behind ||
        replica_status(cluster->replica).leader_id != from)
        return;
    cluster->behind = true;
    LOG_WARN("raft",
             "this node lacks entries that are no longer in any log: it is "
             "rebuilt from another member",
             FIELD_U64("node", cluster->options.node_id));
}

void outside_note_match(struct cluster *cluster, struct member *member)
{
    if (cluster->leading_term == 0)
        return;
    for (unsigned i = 0; i < replica_members(cluster->replica); i++) {
        struct replica_member each = replica_member(cluster->replica, i);
        if (each.id != member->raft_id || each.match_index == 0)
            continue;
        put_u64(member->match, each.id);
        put_u64(member->match + 8, cluster->leading_term);
        put_u64(member->match + 16, each.match_index);
    }
}

void outside_tell_match(struct cluster *cluster, struct member *member)
{
    outside_note_match(cluster, member);
    if (get_u64(member->match) != 0)
        members_say(cluster, member->node_id, CALL_MATCH, member->match,
                    MATCH_BYTES);
}

/* Only the leader of a later term can have cut off what was acknowledged in that one. */
void outside_hear_match(struct cluster *cluster, struct slice bytes)
{
    struct error error = {0};
    if (bytes.length != MATCH_BYTES || cluster->replica == NULL ||
        get_u64(bytes.data) != vote_raft_id(&cluster->home.vote))
        return;
    struct replica_status status = replica_status(cluster->replica);
    uint64_t acknowledged = get_u64(bytes.data + 16);
    if (status.term > get_u64(bytes.data + 8) ||
        status.last_index >= acknowledged)
        return;
    error_set(&error, ERR_CORRUPT,
              "the log ends at entry %" PRIu64
              ", but this node has acknowledged entry %" PRIu64
              ": was its data directory set back to a snapshot?",
              status.last_index, acknowledged);
    cluster_fail(cluster, &error);
}

bool cluster_has_passed(const struct cluster *cluster, uint64_t index,
                        uint64_t term)
{
    return cluster->replica != NULL &&
           (replica_status(cluster->replica).commit_index >= index ||
            replica_term_of(cluster->replica, index) == term);
}

void cluster_leave(struct cluster *cluster)
{
    cluster->leaves = true;
}

void cluster_removed(struct cluster *cluster)
{
    cluster->home.removed = true;
}
