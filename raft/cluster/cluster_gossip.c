/* Gossip: short messages between members besides Raft's own. They get no answer and may be lost, so
 * the sender repeats them. cluster_internal.h lists the kinds. */
#include "raft/cluster/cluster_internal.h"

#include "base/clock.h"
#include "base/logger.h"

#include <inttypes.h>
#include <string.h>

enum {
    REPEAT_MS = 1000,
    ASK_MS = 10000, /* How long a node asks after CALL_LEFT. */
};

bool address_is_dialable(const char *address)
{
    struct endpoint endpoint;
    return endpoint_parse(address, &endpoint, NULL) == 0 && endpoint.port != 0 &&
           !endpoint_is_wildcard(&endpoint);
}

/* --- Sending --- */

void gossip_send(struct cluster *cluster, uint32_t node_id, enum cluster_call_kind kind,
                 struct slice body)
{
    struct buffer *copy = entry_copy(body);
    if (copy == NULL)
        return;
    const struct frame frame = {.type = FRAME_REQUEST,
                                .call = {.kind = kind},
                                .payload = buffer_slice(copy),
                                .buffer = copy};
    (void)transport_send(cluster->transport, node_id, &frame);
    buffer_unref(copy);
}

/* A new member may lead, or a member may move, before another one has the entry that says so. That
 * one gets the entry only if it can answer, so members tell each other their address. */
static void send_address(struct cluster *cluster, uint32_t node_id)
{
    const char *address = cluster->options.address;
    if (address_is_dialable(address))
        gossip_send(cluster, node_id, CALL_ADDRESS, slice_text(address));
}

void cluster_set_stopping(struct cluster *cluster)
{
    cluster->stopping = true;
    for (unsigned i = 0; !cluster_is_idle(cluster) && i < cluster->members_count; i++)
        gossip_send(cluster, cluster->members[i]->node_id, CALL_STOPPING, slice_text(""));
}

void gossip_tick(struct cluster *cluster, uint64_t now_ms)
{
    uint8_t keep[8];
    bool leads = cluster->leading_term != 0;
    if (now_ms - cluster->gossip_sent_ms < REPEAT_MS)
        return;
    cluster->gossip_sent_ms = now_ms;
    if (cluster->stopping)
        cluster_set_stopping(cluster);
    if (leads)
        cluster->keep_index = replica_keep_index(cluster->replica);
    put_u64(keep, cluster->keep_index);
    for (unsigned i = 0; i < cluster->members_count; i++) {
        uint32_t node_id = cluster->members[i]->node_id;
        send_address(cluster, node_id);
        if (leads)
            gossip_send(cluster, node_id, CALL_KEEP, slice_of(keep, sizeof keep));
    }
    if (leads)
        cluster_trim(cluster);
}

void gossip_save_match(struct cluster *cluster, struct member *member)
{
    if (cluster->leading_term == 0)
        return;
    struct replica_member known = members_configured(cluster, member->node_id);
    if (known.id != member->raft_id || known.match_index == 0)
        return;
    put_u64(member->match, known.id);
    put_u64(member->match + 8, cluster->leading_term);
    put_u64(member->match + 16, known.match_index);
}

void gossip_connected(struct cluster *cluster, struct member *member)
{
    /* It may be a new process. The same one repeats what it has said. */
    member->advertised[0] = '\0';
    member->stopping = false;
    if (!member_has_log(cluster->state)) {
        initial_send(cluster, member->node_id);
        return;
    }
    send_address(cluster, member->node_id);
    gossip_save_match(cluster, member);
    if (get_u64(member->match) != 0)
        gossip_send(cluster, member->node_id, CALL_MATCH, slice_of(member->match, MATCH_BYTES));
}

/* --- Receiving --- */

/* Accepts a member's new address only if it is gone from the old one: otherwise the sender is a
 * duplicate. Accepts an unknown node if it may be the leader: our log may be old. */
static bool accepts_address(const struct cluster *cluster, uint64_t from)
{
    const struct member *member = members_find(cluster, handshake_node(from));
    struct replica_status status = replica_status(cluster->replica);
    if (member != NULL && member->raft_id == from)
        return member->removed_ms == 0 && !members_connected(cluster, member->node_id);
    return status.leader_id == from || (status.leader_id == 0 && status.state != RAFT_LEADER);
}

/* An emptied node learns from this where the members of its old list have moved to. */
static void receive_address(struct cluster *cluster, uint64_t from, struct slice text)
{
    const struct cluster_callbacks *callbacks = &cluster->callbacks;
    uint32_t node_id = handshake_node(from);
    char address[MEMBER_ADDRESS_SIZE] = "";
    if (from >> 16 == 0 || text.length == 0 || text.length >= sizeof address)
        return;
    memcpy(address, text.data, text.length);
    if (strlen(address) != text.length || !address_is_dialable(address))
        return;
    struct member *member = members_find(cluster, node_id);
    if (member != NULL && member->raft_id == from)
        memcpy(member->advertised, address, sizeof address);
    if (member_has_log(cluster->state) && accepts_address(cluster, from))
        members_add(cluster, node_id, from, address);
    else if (cluster->state == MEMBER_BOOTSTRAPPING && member != NULL)
        members_add(cluster, node_id, 0, address);
    else if (cluster->state == MEMBER_JOINING && callbacks->invited != NULL)
        (void)callbacks->invited(callbacks->context, address);
}

/* Fails if this node has less than it has acknowledged. Only the leader of a later term can have
 * truncated such entries. */
static void check_match(struct cluster *cluster, const uint8_t *match)
{
    struct error error = {0};
    struct replica_status status = replica_status(cluster->replica);
    uint64_t acknowledged = get_u64(match + 16);
    if (get_u64(match) != vote_raft_id(&cluster->dir.vote) || status.term > get_u64(match + 8) ||
        status.last_index >= acknowledged)
        return;
    error_set(&error, ERR_CORRUPT,
              "the log ends at entry %" PRIu64 ", but this node has acknowledged entry %" PRIu64
              ": was its data directory set back to a snapshot?",
              status.last_index, acknowledged);
    cluster_fail(cluster, &error);
}

/* Ignores the kinds of newer versions. */
void gossip_receive(struct cluster *cluster, uint64_t from, enum cluster_call_kind kind,
                    struct slice body)
{
    struct member *member = members_find(cluster, handshake_node(from));
    bool has_log = member_has_log(cluster->state);
    bool from_leader = has_log && replica_status(cluster->replica).leader_id == from;
    if (kind == CALL_BOOTSTRAP) {
        initial_receive(cluster, handshake_node(from), body);
    } else if (kind == CALL_ADDRESS) {
        receive_address(cluster, from, body);
    } else if (kind == CALL_STOPPING && member != NULL) {
        member->stopping = true;
    } else if (kind == CALL_LEFT) {
        cluster->ask_until_ms = clock_ms() + ASK_MS;
    } else if (kind == CALL_MATCH && has_log && body.length == MATCH_BYTES) {
        check_match(cluster, body.data);
    } else if (kind == CALL_KEEP && from_leader && body.length == 8) {
        cluster->keep_index = get_u64(body.data);
        cluster_trim(cluster); /* On a full disk the store may wait for this space. */
    } else if (kind == CALL_BEHIND && from_leader && cluster->state != MEMBER_BEHIND) {
        cluster->state = MEMBER_BEHIND;
        LOG_WARN("raft",
                 "this node lacks entries that are no longer in any log: it is rebuilt from "
                 "another member",
                 FIELD_U64("node", cluster->options.node_id));
    }
}
