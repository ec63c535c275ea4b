/* Who comes to this node by the door, and what an operator asks of the members:
 * both wait here until the leader has committed a change, or for a while.
 *
 *     visit   --> judge() --> state_wanted(), or an answer in words
 *     removal --> replica_remove() --> done() */
#include "raft/cluster_inside.h"

#include "base/clock.h"
#include "base/logger.h"

#include <stdio.h>
#include <string.h>

enum {
    /* For a change of members: time for an election and a slow disk. */
    PATIENCE_MS = 10000,
    /* A cluster that has just begun learns within a second or two that all its
     * members know how membership changes. */
    LEVEL_MS = 3000,
    /* An empty node asks every second, and waits in between for members that are away. */
    EMPTY_MS = 30000,
    VERDICT_NONE = 0, /* Not yet. */
};

/* --- A majority without data -------------------------------------------- */

/* An empty node at another address than the member's may only have a mistyped id. */
static void note_empty(struct cluster *cluster,
                       const struct door_request *request)
{
    struct member *member =
        members_find(cluster, handshake_node(request->raft_id));
    if (member != NULL && strcmp(member->address, request->address) == 0)
        member->empty_ms = request->empty ? clock_ms() : 0;
}

/* Lists the voters that have lost their data; returns whether the others are a majority. */
static bool has_majority(const struct cluster *cluster, uint64_t now_ms,
                         struct encoder *ids)
{
    unsigned voters = 0;
    unsigned empty = 0;
    for (unsigned i = 0; i < replica_members(cluster->replica); i++) {
        struct replica_member each = replica_member(cluster->replica, i);
        const struct member *member =
            members_find(cluster, handshake_node(each.id));
        voters += each.voter;
        if (each.voter && member != NULL && member->empty_ms > each.heard_ms &&
            now_ms - member->empty_ms < EMPTY_MS)
            encoder_print(ids, "%s%u", empty++ == 0 ? "" : ", ",
                          member->node_id);
    }
    return 2 * (voters - empty) > voters;
}

/* Only a leader can rebuild the empty voters, and without them none can be elected. */
static void look_at_majority(struct cluster *cluster, uint64_t now_ms)
{
    struct encoder ids = {0};
    struct error found = {0};
    if (!cluster_is_idle(cluster) && cluster_leader_id(cluster) == 0 &&
        !has_majority(cluster, now_ms, &ids))
        error_set(
            &found, ERR_UNAVAILABLE,
            DOOR_MAJORITY_LOST
            " (members %.40s), so no leader can be elected. Bring their data "
            "back, or stop node %u and run "
            "`postoffice recover --force-new-cluster` on its data directory",
            encoder_text(&ids), cluster->options.node_id);
    encoder_close(&ids);
    if (found.code != 0 && strcmp(found.text, cluster->majority_lost.text) != 0)
        LOG_ERROR("raft", "the cluster cannot go on by itself",
                  FIELD_TEXT("reason", found.text));
    cluster->majority_lost = found;
}

/* --- Visits ------------------------------------------------------------- */

static void answer(struct wire *wire, enum door_verdict verdict,
                   const char *text)
{
    /* A few bytes, which always fit in an empty socket; a visitor that is gone
     * needs none. */
    (void)door_reply(wire, verdict, text, NULL);
    wire_close(wire);
}

/* Where it is dialed, which a configuration may not say yet. */
static const char *leader_address(const struct cluster *cluster,
                                  uint64_t leader_id)
{
    const struct member *leader =
        members_find(cluster, handshake_node(leader_id));
    return leader == NULL || leader_id == 0 ? NULL : leader->address;
}

/* Finds the member that has this life, at another address. A process that is found
 * there is the member, and who asks a copy of it. */
static bool is_elsewhere(const struct cluster *cluster,
                         const struct door_request *request,
                         struct error *error)
{
    uint32_t node_id = handshake_node(request->raft_id);
    const struct member *found = members_find(cluster, node_id);
    if (found == NULL || strcmp(found->address, request->address) == 0)
        return false;
    for (unsigned i = 0; i < replica_members(cluster->replica); i++) {
        struct replica_member member = replica_member(cluster->replica, i);
        if (member.id != request->raft_id ||
            strcmp(member.address, request->address) == 0 ||
            !transport_connected(cluster->transport, node_id, LANE_SMALL))
            continue;
        error_set(
            error, ERR_LOCKED,
            "node %u is heard at %.100s: do two processes run with copies of "
            "one data directory? Stop one of them",
            node_id, found->address);
        return true;
    }
    return false;
}

/* A member that moved while there is no leader is dialed at its new address all the
 * same, or there might never be one. */
static void follow_moved(struct cluster *cluster,
                         const struct door_request *request)
{
    const struct member *member =
        members_find(cluster, handshake_node(request->raft_id));
    if (member != NULL && member->raft_id == request->raft_id &&
        !transport_connected(cluster->transport, member->node_id, LANE_SMALL))
        members_add(cluster, member->node_id, member->raft_id,
                    request->address);
}

/* Whether the log still has what this member lacks. */
static bool reaches(const struct cluster *cluster,
                    const struct door_request *request)
{
    const struct member *member =
        members_find(cluster, handshake_node(request->raft_id));
    return !request->empty && (member == NULL || !member->sender.too_far) &&
           request->last_index >= replica_base_index(cluster->replica);
}

static bool is_passing(int code, uint64_t until_ms, uint64_t now_ms)
{
    if (code == ERR_VERSION)
        return now_ms + PATIENCE_MS < until_ms + LEVEL_MS;
    return code == ERR_BUSY && now_ms < until_ms;
}

static int judge_by_leader(struct cluster *cluster, const struct visit *visit,
                           struct error *error)
{
    const struct door_request *request = &visit->request;
    const struct replica_newcomer newcomer = {.id = request->raft_id,
                                              .address = request->address,
                                              .empty = request->empty,
                                              .leaves = request->leaves,
                                              .asked_ms = visit->came_ms};
    int rc = replica_admit(cluster->replica, clock_ms(), &newcomer, error);
    if (is_passing(rc, visit->until_ms, clock_ms()))
        return VERDICT_NONE;
    switch (rc) {
    case 0:
        if (reaches(cluster, request))
            return DOOR_MEMBER;
        /* The state must tell the newcomer that it is a member. One that was
         * known before may be needed to commit the newest configuration. */
        return !request->empty ||
                       replica_status(cluster->replica).handed_index >=
                           replica_configuration(cluster->replica)
                   ? DOOR_STATE
                   : VERDICT_NONE;
    case ERR_BUSY:
    case ERR_NOT_LEADER:
        return VERDICT_NONE;
    case ERR_NOT_FOUND:
        return DOOR_REMOVED;
    default:
        return DOOR_REFUSED;
    }
}

static int judge(struct cluster *cluster, const struct visit *visit,
                 struct error *error)
{
    const struct door_request *request = &visit->request;
    if (cluster_is_idle(cluster)) {
        error_set(error, ERR_UNAVAILABLE, DOOR_NOT_BEGUN);
        return DOOR_LATER;
    }
    if (!request->empty && is_elsewhere(cluster, request, error))
        return DOOR_LATER;
    struct replica_status status = replica_status(cluster->replica);
    if (status.state == RAFT_LEADER)
        return judge_by_leader(cluster, visit, error);
    follow_moved(cluster, request);
    note_empty(cluster, request);
    look_at_majority(cluster, clock_ms());
    const char *address = leader_address(cluster, status.leader_id);
    if (address != NULL)
        error_set(error, ERR_NOT_LEADER, "%s", address);
    else if (cluster->majority_lost.code != 0)
        *error = cluster->majority_lost;
    else
        error_set(error, ERR_UNAVAILABLE, "there is no leader now");
    return address != NULL ? DOOR_ELSEWHERE : DOOR_LATER;
}

static void give_state(struct cluster *cluster, struct visit *visit)
{
    const struct cluster_guest guest = {
        .raft_id = visit->request.raft_id,
        .node_id = handshake_node(visit->request.raft_id),
        .wire = visit->wire,
    };
    visit->wire = (struct wire){0};
    cluster->callbacks.state_wanted(cluster->callbacks.context, &guest);
}

/* Returns whether it is over. A visitor that has gone is not served: nobody would
 * take up what it asked for. */
static bool serve(struct cluster *cluster, struct visit *visit, uint64_t now_ms)
{
    struct error error = {0};
    if (!wire_is_open(&visit->wire)) {
        wire_close(&visit->wire);
        return true;
    }
    int verdict = judge(cluster, visit, &error);
    if (verdict == VERDICT_NONE && now_ms < visit->until_ms)
        return false;
    if (verdict == VERDICT_NONE) {
        verdict = DOOR_LATER;
        if (error.text[0] == '\0')
            error_set(&error, ERR_BUSY, "the members are just being changed");
    }
    if (verdict == DOOR_STATE)
        give_state(cluster, visit);
    else
        answer(&visit->wire, (enum door_verdict)verdict, error.text);
    return true;
}

static void take_invitation(struct cluster *cluster,
                            const struct door_request *request,
                            struct wire *wire)
{
    const struct cluster_callbacks *callbacks = &cluster->callbacks;
    const char *reason = "it has a cluster of its own: stop it, move its data "
                         "directory away, and start it with --join";
    if (cluster->replica == NULL && callbacks->invited != NULL)
        reason = callbacks->invited(callbacks->context, request->address);
    answer(wire, reason == NULL ? DOOR_LATER : DOOR_REFUSED,
           reason == NULL ? "it asks to be taken in" : reason);
}

/* A node that began alone may have done so by mistake, while the others wait for it:
 * nobody joins it unasked. */
static void answer_probe(const struct cluster *cluster, struct wire *wire)
{
    if (cluster_is_idle(cluster))
        answer(wire, DOOR_LATER, DOOR_NOT_BEGUN);
    else if (founders_was_always_alone(cluster))
        answer(wire, DOOR_REFUSED, "it has a cluster of its own");
    else
        answer(wire, DOOR_MEMBER, "");
}

/* Ends earlier visits of the same node: the process that made them is gone. What it
 * asked for, perhaps as another life, would cost the new one its place. */
static void forget_earlier(struct cluster *cluster,
                           const struct door_request *request)
{
    for (unsigned i = cluster->visits_count; i-- > 0;) {
        struct visit *visit = &cluster->visits[i];
        if (handshake_node(visit->request.raft_id) !=
                handshake_node(request->raft_id) ||
            strcmp(visit->request.address, request->address) != 0)
            continue;
        wire_close(&visit->wire);
        *visit = cluster->visits[--cluster->visits_count];
    }
}

void door_visited(void *context, uint64_t from, struct slice bytes,
                  struct wire *wire)
{
    struct cluster *cluster = context;
    struct door_request request;
    if (cluster->closing || cluster->failed) {
        wire_close(wire);
    } else if (!door_request_decode(bytes, &request) ||
               handshake_node(request.raft_id) != handshake_node(from)) {
        answer(wire, DOOR_REFUSED, "the request makes no sense");
    } else if (request.wish == DOOR_INVITES) {
        take_invitation(cluster, &request, wire);
    } else if (request.wish == DOOR_PROBES) {
        answer_probe(cluster, wire);
    } else if (cluster->callbacks.state_wanted == NULL) {
        answer(wire, DOOR_LATER, "no state can be copied now");
    } else {
        forget_earlier(cluster, &request);
        if (cluster->visits_count == BOUND_VISITS) {
            answer(wire, DOOR_LATER, "too many ask at once");
            return;
        }
        uint64_t now = clock_ms();
        cluster->visits[cluster->visits_count++] =
            (struct visit){.request = request,
                           .wire = *wire,
                           .came_ms = now,
                           .until_ms = now + PATIENCE_MS};
        door_run(cluster);
        cluster_wake(cluster);
    }
}

/* --- Removals ----------------------------------------------------------- */

void cluster_remove_member(struct cluster *cluster, uint32_t node_id,
                           cluster_changed done, void *context)
{
    struct removal *removal = &cluster->removals[cluster->removals_count];
    struct error error = {0};
    if (cluster->removals_count == BOUND_VISITS) {
        error_set(&error, ERR_BUSY, "too many changes at once");
        done(context, &error);
        return;
    }
    cluster->removals_count++;
    *removal = (struct removal){.node_id = node_id,
                                .until_ms = clock_ms() + PATIENCE_MS,
                                .done = done,
                                .context = context};
    cluster_wake(cluster);
}

static bool remove_member(struct cluster *cluster, struct removal *removal,
                          uint64_t now_ms)
{
    struct error error = {0};
    int rc = ERR_NOT_LEADER;
    if (!cluster_is_idle(cluster))
        rc = replica_remove(cluster->replica, now_ms, removal->node_id, &error);
    if (rc == ERR_NOT_FOUND && removal->under_way)
        rc = 0;
    removal->under_way |= rc == ERR_BUSY;
    if (is_passing(rc, removal->until_ms, now_ms))
        return false;
    if (rc != 0 && error.text[0] == '\0')
        error_set(&error, rc, "%s", error_text(rc));
    error.code = rc;
    removal->done(removal->context, &error);
    return true;
}

/* --- Both --------------------------------------------------------------- */

void door_run(struct cluster *cluster)
{
    uint64_t now = clock_ms();
    if (cluster->majority_lost.code != 0)
        look_at_majority(cluster, now);
    for (unsigned i = cluster->visits_count; i-- > 0;) {
        if (serve(cluster, &cluster->visits[i], now))
            cluster->visits[i] = cluster->visits[--cluster->visits_count];
    }
    for (unsigned i = cluster->removals_count; i-- > 0;) {
        if (remove_member(cluster, &cluster->removals[i], now))
            cluster->removals[i] = cluster->removals[--cluster->removals_count];
    }
}

void door_close(struct cluster *cluster)
{
    const struct error over = {.code = ERR_CANCELLED, .text = "the node ends"};
    while (cluster->visits_count > 0)
        wire_close(&cluster->visits[--cluster->visits_count].wire);
    while (cluster->removals_count > 0) {
        const struct removal *removal =
            &cluster->removals[--cluster->removals_count];
        removal->done(removal->context, &over);
    }
}

/* --- What a copy of the state needs of the log --------------------------- */

bool cluster_origin_at(const struct cluster *cluster, uint64_t index,
                       struct encoder *out)
{
    struct log_base base;
    if (cluster_is_idle(cluster) ||
        !replica_base_at(cluster->replica, index, &base))
        return false;
    cluster_origin_encode(out, cluster->home.vote.log_id, &base);
    buffer_unref(base.configuration);
    return true;
}

void cluster_keep_from(struct cluster *cluster, uint64_t index)
{
    cluster->copied_index = index;
}

void cluster_allow_changes(struct cluster *cluster, bool allowed)
{
    if (!cluster_is_idle(cluster))
        replica_allow_changes(cluster->replica, allowed);
}
