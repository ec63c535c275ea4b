/* The first members on their way to a cluster: what each tells the others, and
 * what the log says while something is in the way.
 *
 *     no log yet:   statement, every 200 ms --> founding.h --> cluster_found()
 *     a misfit:     statement to all --> failed()
 *
 * A misfit is a node that once began a cluster of its own, and is then told of
 * other first members: they would wait for it for ever, and it would take
 * messages on one disk. It tells them that it has a log, and ends. */
#include "raft/cluster_inside.h"

#include "base/clock.h"
#include "base/endpoint.h"
#include "base/logger.h"

#include <stdio.h>
#include <string.h>

enum {
    /* Besides what is told at once when a connection opens. */
    STATEMENT_EVERY_MS = 200,
    /* Nodes that start together do not complain about each other. */
    PATIENCE_MS = 3000,
};

/* --- A log that does not fit to the list -------------------------------- */

/* Whether the cluster has never had another member than this node. The first
 * entry of a log is its first members; several of them leave a nonce. */
bool founders_was_always_alone(const struct cluster *cluster)
{
    return cluster->home.vote.nonce == 0 &&
           replica_members(cluster->replica) == 1 &&
           replica_configuration(cluster->replica) <= 1;
}

int founders_check(struct cluster *cluster, struct error *error)
{
    const struct cluster_options *options = &cluster->options;
    struct error *misfit = &cluster->misfit;
    if (options->members_count <= 1 || !founders_was_always_alone(cluster))
        return 0;
    error_set(misfit, ERR_CONFLICT,
              "%s holds a cluster of this node alone, but --initial-cluster "
              "names others: to begin with them, move it away (its messages "
              "stay there) and start again; to stay alone, leave the list out",
              cluster->home_options.home);
    if (options->listen == NULL)
        return error_set(error, misfit->code, "%s", misfit->text);
    cluster->misfit_until_ms = clock_ms() + PATIENCE_MS;
    log_close(cluster->log);
    replica_free(cluster->replica);
    cluster->log = NULL;
    cluster->replica = NULL;
    return 0;
}

/* --- What the list says ------------------------------------------------- */

static const char *listed_address(const struct cluster *cluster,
                                  uint32_t node_id)
{
    const struct cluster_options *options = &cluster->options;
    for (size_t i = 0; i < options->members_count; i++)
        if (options->members[i].node_id == node_id)
            return options->members[i].address;
    return NULL;
}

/* Compares two addresses of this node. A name and a number may be the same
 * machine; two names, or two numbers, are different ones. */
static bool may_be_the_same(const char *listed, const char *advertised)
{
    struct endpoint one;
    struct endpoint other;
    struct sockaddr_storage socket;
    if (endpoint_parse(listed, &one, NULL) != 0 ||
        endpoint_parse(advertised, &other, NULL) != 0)
        return true;
    /* Port 0 is chosen by the kernel. */
    if (other.port != 0 && one.port != other.port)
        return false;
    return endpoint_socket(&one, &socket) != endpoint_socket(&other, &socket) ||
           endpoint_is_wildcard(&other) || endpoint_same_host(&one, &other);
}

static void check_own_entry(const struct cluster *cluster)
{
    const char *listed = listed_address(cluster, cluster->options.node_id);
    if (may_be_the_same(listed, cluster->options.address))
        return;
    LOG_WARN("raft",
             "--initial-cluster has another address for this node than it "
             "advertises: the others dial the one in the list; correct it on "
             "all nodes, or --raft-advertise here",
             FIELD_U64("node", cluster->options.node_id),
             FIELD_TEXT("listed", listed),
             FIELD_TEXT("advertised", cluster->options.address));
}

void founders_compare(const struct cluster *cluster)
{
    unsigned count = replica_members(cluster->replica);
    bool same = count == cluster->options.members_count;
    for (unsigned i = 0; same && i < count; i++) {
        struct replica_member member = replica_member(cluster->replica, i);
        const char *listed = listed_address(cluster, handshake_node(member.id));
        same = listed != NULL && strcmp(listed, member.address) == 0;
    }
    if (!same && cluster->options.members_count > 1)
        LOG_INFO("raft", "--initial-cluster differs from the cluster's members "
                         "of today, and is not used: the cluster has begun");
}

/* --- Telling ------------------------------------------------------------ */

void founders_tell_one(struct cluster *cluster, uint32_t node_id)
{
    uint8_t statement[FOUNDING_STATEMENT];
    founding_state(&cluster->founding, statement);
    members_say(cluster, node_id, CALL_STATEMENT, statement, sizeof statement);
}

/* Says it once it has lasted, and anew when it is something else. */
static void complain(struct cluster *cluster, uint64_t now_ms)
{
    struct error lacks = {0};
    struct error *known = &cluster->waits_for;
    if (!founding_lacks(&cluster->founding, &lacks) || cluster->founding_now) {
        *known = (struct error){0};
        return;
    }
    if (strcmp(known->text, lacks.text) != 0) {
        *known = lacks;
        cluster->waits_since_ms = now_ms;
        cluster->waits_told = strcmp(cluster->refusal.text, lacks.text) == 0;
    }
    if (cluster->waits_told || now_ms - cluster->waits_since_ms < PATIENCE_MS)
        return;
    cluster->waits_told = true;
    LOG_WARN("raft", "the cluster is not founded yet",
             FIELD_TEXT("reason", known->text));
}

static void look_who_is_there(struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->members_count; i++) {
        const struct member *member = cluster->members[i];
        founding_reach(&cluster->founding, member->node_id,
                       transport_connected(cluster->transport, member->node_id,
                                           LANE_CALLS),
                       member->proved_id >> 16 != 0);
    }
}

/* Who was only slower follows within a moment. */
static void join_when_missed(struct cluster *cluster, uint64_t now_ms)
{
    struct error reason = {0};
    if (!founding_was_missed(&cluster->founding, &reason) ||
        cluster->founding_now)
        cluster->missed_ms = 0;
    else if (cluster->missed_ms == 0)
        cluster->missed_ms = now_ms;
    else if (now_ms - cluster->missed_ms >= PATIENCE_MS)
        outside_join(cluster, &reason);
}

bool founders_are_served(const struct cluster *cluster)
{
    return cluster->misfit.code == 0 && cluster->waits_told &&
           founding_sees_log(&cluster->founding);
}

static bool are_all_told(const struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->members_count; i++)
        if (!transport_connected(cluster->transport,
                                 cluster->members[i]->node_id, LANE_CALLS))
            return false;
    return true;
}

void founders_tell(struct cluster *cluster, uint64_t now_ms)
{
    bool misfit = cluster->misfit.code != 0;
    if (cluster->home.joins || cluster->home.removed)
        return;
    if (misfit && now_ms >= cluster->misfit_until_ms) {
        cluster_fail(cluster, &cluster->misfit);
        return;
    }
    /* They get it before the next turn. */
    if (misfit && are_all_told(cluster))
        cluster->misfit_until_ms = now_ms;
    look_who_is_there(cluster);
    for (unsigned i = 0; i < cluster->members_count; i++)
        founders_tell_one(cluster, cluster->members[i]->node_id);
    complain(cluster, now_ms);
    if (!misfit)
        join_when_missed(cluster, now_ms);
    uv_timer_start(&cluster->timer, cluster_on_timer, STATEMENT_EVERY_MS, 0);
}

/* The others repeat it every second. */
static const struct log_rate refusal_rate = {.lines = 1, .window_ms = 60000};

static void log_refusal(struct cluster *cluster, const char *message,
                        const struct error *error, uint32_t from)
{
    uint64_t silenced;
    char source[32];
    snprintf(source, sizeof source, "%u %d", from, error->code);
    cluster->refusal = *error;
    if (log_throttle_allows(&cluster->refusals, &refusal_rate,
                            log_throttle_key(source), clock_ms(), &silenced))
        LOG_ERROR("raft", message, FIELD_TEXT("reason", error->text),
                  FIELD_U64("node", from));
}

/* One that the cluster knows gets an answer. To another one there is no
 * connection: its list names this node, which has begun without it. */
static void answer_who_waits(struct cluster *cluster, uint32_t from)
{
    struct error error = {0};
    founders_tell_one(cluster, from);
    if (cluster->replica == NULL || members_find(cluster, from) != NULL)
        return;
    /* Where there are others, or were, it joins. */
    if (!founders_was_always_alone(cluster))
        return;
    error_set(&error, ERR_CONFLICT,
              "this node has a cluster of its own: to begin one with node "
              "%u, stop this node, move %s away (its messages stay there) "
              "and start it with the same --initial-cluster",
              from, cluster->home_options.home);
    log_refusal(cluster, "a node waits in vain for this one", &error, from);
}

void founders_hear(struct cluster *cluster, uint32_t from,
                   struct slice statement)
{
    struct error error = {0};
    uint64_t log_id = 0;
    if (cluster->home.joins)
        return;
    if (founding_waits(statement) && cluster->founding.log_id != 0)
        answer_who_waits(cluster, from);
    look_who_is_there(cluster);
    int rc =
        founding_hear(&cluster->founding, from, statement, &log_id, &error);
    if (rc == 0 && log_id != 0 && cluster->replica == NULL)
        cluster_found(cluster, log_id);
    if (rc == ERR_STALE)
        outside_join(cluster, &error);
    else if (rc != 0)
        log_refusal(cluster, "the cluster cannot be founded", &error, from);
}

/* --- Beginning ---------------------------------------------------------- */

void founders_open(struct cluster *cluster)
{
    const struct cluster_options *options = &cluster->options;
    const struct vote *vote = &cluster->home.vote;
    if (cluster->home.joins || cluster->home.removed)
        return;
    if (cluster->misfit.code != 0)
        founding_done(&cluster->founding, vote->node_id, vote->nonce,
                      vote->log_id);
    else
        founding_init(&cluster->founding, options->node_id, vote->nonce,
                      options->members, options->members_count);
    for (size_t i = 0; i < options->members_count; i++)
        members_add(cluster, options->members[i].node_id, 0,
                    options->members[i].address);
    if (cluster->misfit.code != 0)
        return;
    LOG_INFO("raft",
             "waiting for all first members before the cluster is founded",
             FIELD_U64("node", options->node_id),
             FIELD_U64("members", options->members_count));
    check_own_entry(cluster);
}
