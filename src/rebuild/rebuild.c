#include "src/rebuild/rebuild.h"

#include "base/clock.h"
#include "base/logger.h"
#include "base/memory.h"
#include "raft/cluster_home.h"
#include "raft/disk.h"
#include "raft/log_recovery.h"
#include "src/access/member_pass.h"
#include "src/home/install.h"
#include "src/rebuild/rate.h"
#include "src/rebuild/visit.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    LOOK_EVERY_MS = 250,
    AGAIN_MS = 1000,         /* After an answer that says: later. */
    AGAIN_REFUSED_MS = 5000, /* After one that a person has to see to. */
    AGAIN_MEMBER_MS = 5000,
};

struct rebuild {
    struct rebuild_parts parts;
    uv_timer_t timer;
    uv_async_t ended;
    struct visit_thread visit;
    bool visiting;
    bool stopping;
    bool restarting;
    bool has_passed;  /* The own log has more than the copied state. */
    uint64_t next_ms; /* Of the next visit. */
    struct address_file invitations;
    struct members_file members; /* As was written to DIR/members. */
    struct error reason;         /* What the last visit said. */
    void (*closed)(void *context);
    void *closed_context;
    unsigned handles;
};

/* ---- Whom to ask ---- */

/* The members that the cluster knows, but not this node. */
static void add_members(const struct rebuild *rebuild, struct address_file *to)
{
    struct cluster_member members[ADDRESS_FILE_MAX];
    unsigned count =
        cluster_members(rebuild->parts.cluster, members, ADDRESS_FILE_MAX);
    for (unsigned i = 0; i < count; i++)
        if (members[i].node_id != rebuild->parts.node_id)
            address_file_add(to, members[i].address);
}

static void add_all(struct address_file *to, const struct address_file *from)
{
    for (unsigned i = 0; i < from->count; i++)
        address_file_add(to, from->addresses[i]);
}

bool rebuild_members(const struct cluster *cluster, uint32_t node_id,
                     struct members_file *ret)
{
    struct cluster_member members[ADDRESS_FILE_MAX];
    unsigned count = cluster_members(cluster, members, ADDRESS_FILE_MAX);
    bool other_voters = false;
    *ret = (struct members_file){.node_id = node_id};
    for (unsigned i = 0; i < count; i++)
        other_voters |= members[i].voter && members[i].node_id != node_id;
    for (unsigned i = 0; i < count && other_voters; i++)
        if (members[i].node_id != node_id)
            address_file_add(&ret->others, members[i].address);
    return count > 0;
}

/* Writes down who the members are, for a start after which the log cannot tell it.
 * That is some hundred bytes, a few times in the life of a cluster. */
static void keep_members(struct rebuild *rebuild)
{
    struct members_file now;
    struct error error = {0};
    if (!rebuild_members(rebuild->parts.cluster, rebuild->parts.node_id,
                         &now) ||
        (now.node_id == rebuild->members.node_id &&
         memcmp(now.others.addresses, rebuild->members.others.addresses,
                sizeof now.others.addresses) == 0))
        return;
    rebuild->members = now;
    if (members_file_write(rebuild->parts.dir, &now, &error) != 0)
        LOG_WARN("rebuild", "the members' addresses are not written down",
                 FIELD_TEXT("error", error.text));
}

/* ---- What came of a visit ---- */

static void restart(struct rebuild *rebuild)
{
    rebuild->restarting = true;
    rebuild->parts.restart(rebuild->parts.context);
}

/* Says a reason once, and again when it is another one. */
static void note_reason(struct rebuild *rebuild, int code, const char *text,
                        bool refused)
{
    /* What a first member waits for is said elsewhere. */
    if (rebuild->visit.options.request.wish == DOOR_PROBES)
        return;
    bool known = strcmp(rebuild->reason.text, text) == 0;
    if (!known && refused)
        LOG_ERROR("rebuild", "this node is not taken in",
                  FIELD_TEXT("reason", text));
    else if (!known)
        LOG_INFO(
            "rebuild",
            rebuild->visit.options.request.empty
                ? "waiting to be taken in"
                : "waiting for a member that can say whether this node has "
                  "to be rebuilt",
            FIELD_TEXT("reason", text));
    error_set(&rebuild->reason, code, "%s", text);
}

static void take_removal(struct rebuild *rebuild)
{
    const char *successor = cluster_successor(rebuild->parts.cluster);
    if (successor != NULL)
        LOG_ERROR("rebuild",
                  "the cluster was recovered without this node, which stops: "
                  "its data may have messages that the recovered cluster lacks",
                  FIELD_TEXT("member", successor));
    if (!rebuild->parts.removed(rebuild->parts.context,
                                rebuild->parts.rejoin)) {
        LOG_WARN("rebuild",
                 "this node was removed from its cluster: it takes no "
                 "part any more, until the cluster adds it again",
                 FIELD_U64("node", rebuild->parts.node_id));
        cluster_removed(rebuild->parts.cluster);
    }
    restart(rebuild);
}

static void take_answer(struct rebuild *rebuild)
{
    const struct visit_thread *visit = &rebuild->visit;
    const struct door_answer *answer = &visit->answer;
    uint64_t wait_ms = AGAIN_MS;
    if (visit->rc != 0) {
        note_reason(rebuild, visit->rc, visit->error.text, false);
    } else if (answer->verdict == DOOR_STATE) {
        restart(rebuild);
    } else if (answer->verdict == DOOR_REMOVED &&
               visit->options.request.empty) {
        cluster_begin_life(rebuild->parts.cluster);
    } else if (answer->verdict == DOOR_REMOVED) {
        take_removal(rebuild);
    } else if (answer->verdict == DOOR_MEMBER &&
               visit->options.request.wish == DOOR_PROBES) {
        cluster_join(rebuild->parts.cluster);
        wait_ms = 0;
    } else if (answer->verdict == DOOR_MEMBER) {
        rebuild->reason = (struct error){0};
        wait_ms = AGAIN_MEMBER_MS;
    } else {
        bool refused = answer->verdict == DOOR_REFUSED;
        note_reason(rebuild, refused ? ERR_LOCKED : ERR_UNAVAILABLE,
                    answer->text, refused);
        wait_ms = refused ? AGAIN_REFUSED_MS : AGAIN_MS;
    }
    rebuild->next_ms = clock_ms() + wait_ms;
}

static void on_ended(uv_async_t *async)
{
    struct rebuild *rebuild = async->data;
    if (!rebuild->visiting || rebuild->stopping)
        return;
    visit_join(&rebuild->visit);
    rebuild->visiting = false;
    take_answer(rebuild);
    if (!rebuild->restarting)
        visit_clear(&rebuild->visit);
}

static void tell_ended(void *context)
{
    struct rebuild *rebuild = context;
    uv_async_send(&rebuild->ended);
}

/* ---- Visiting ---- */

static void start_visit(struct rebuild *rebuild,
                        const struct door_request *request)
{
    const struct rebuild_parts *parts = &rebuild->parts;
    struct visit_options options = {
        .dir = parts->dir,
        .request = *request,
        .map_bytes = parts->map_bytes,
        .join = parts->join,
        .ended = tell_ended,
        .context = rebuild,
    };
    cluster_visitor(parts->cluster, &options.visitor);
    member_pass_write(parts->keys, clock_wall_ms() / 1000, options.pass);
    const char *successor = cluster_successor(parts->cluster);
    if (successor != NULL)
        address_file_add(&options.known, successor);
    add_all(&options.known, &rebuild->invitations);
    add_members(rebuild, &options.known);
    add_all(&options.known, parts->known);
    rebuild->visiting = visit_start(&rebuild->visit, &options) == 0;
}

static void on_timer(uv_timer_t *timer)
{
    struct rebuild *rebuild = timer->data;
    struct door_request request;
    if (rebuild->stopping || rebuild->restarting || rebuild->visiting)
        return;
    keep_members(rebuild);
    /* A node that has met a leader was a member when it started. */
    rebuild->parts.rejoin &= cluster_leader_id(rebuild->parts.cluster) == 0;
    if (rebuild->parts.rejoin && cluster_status(rebuild->parts.cluster).removed)
        take_removal(rebuild);
    else if (!cluster_seeks(rebuild->parts.cluster, &request))
        rebuild->reason = (struct error){0};
    else if (clock_ms() >= rebuild->next_ms)
        start_visit(rebuild, &request);
}

void rebuild_invited(struct rebuild *rebuild, const char *address)
{
    unsigned known = rebuild->invitations.count;
    address_file_add(&rebuild->invitations, address);
    if (rebuild->invitations.count != known)
        rebuild->next_ms = 0;
}

struct rebuild_status rebuild_status(const struct rebuild *rebuild)
{
    const struct visit_thread *visit = &rebuild->visit;
    struct rebuild_status status = {
        .active = rebuild->visiting || rebuild->restarting ||
                  rebuild->reason.code != 0,
        .refused = rebuild->reason.code == ERR_LOCKED,
        .reason = rebuild->reason.code != 0 ? rebuild->reason.text : NULL,
    };
    if (rebuild->visiting || rebuild->restarting) {
        uint64_t bytes = atomic_load(&visit->bytes);
        status.progress = (struct state_progress){
            .node_id = rebuild->parts.node_id,
            .bytes = bytes,
            .about = atomic_load(&visit->about),
            .bytes_per_second = rate_of(bytes, clock_ms() - visit->began_ms),
        };
    }
    return status;
}

/* ---- Installing ---- */

/* A member keeps its term and its vote; a new one has none. */
static int make_vote(const struct rebuild *rebuild, uint64_t log_id,
                     const struct log_base *base, struct vote *ret,
                     struct error *error)
{
    const struct door_request *request = &rebuild->visit.options.request;
    if (request->empty) {
        *ret = (struct vote){
            .term = base->term,
            .log_id = log_id,
            .node_id = rebuild->parts.node_id,
            .incarnation = (uint32_t)(request->raft_id >> 16),
            .nonce = disk_random() | 1,
        };
        return 0;
    }
    if (!vote_peek(rebuild->parts.dir->log, ret) || ret->log_id != log_id)
        return error_set(
            error, ERR_CORRUPT,
            "the vote file does not belong to the cluster that the "
            "state came from");
    /* The log that was behind may have caught up by itself. */
    if (rebuild->has_passed)
        return error_set(error, ERR_STALE,
                         "the state is older than this node's own");
    return 0;
}

/* Whether the new state, which holds everything of this log up to `index`, has all that
 * was set aside. */
static bool has_all_aside(const struct data_dir *dir, uint64_t log_id,
                          uint64_t index)
{
    char path[PATH_MAX];
    struct vote vote;
    struct log_found found = {0};
    snprintf(path, sizeof path, "%.4000s/set-aside/log", dir->root);
    if (!vote_peek(path, &vote) || vote.log_id != log_id)
        return false;
    snprintf(path, sizeof path, "%.4000s/set-aside/log/log", dir->root);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool all = directory >= 0 &&
               log_inspect(directory, log_id, UINT64_MAX, &found, NULL) == 0 &&
               found.base.index + found.count <= index;
    log_found_close(&found);
    if (directory >= 0)
        close(directory);
    return all;
}

static int install(struct rebuild *rebuild, struct error *error)
{
    const struct visit_thread *visit = &rebuild->visit;
    const struct data_dir *dir = rebuild->parts.dir;
    struct cluster_home_seed seed = {0};
    char path[PATH_MAX];
    uint64_t log_id;
    snprintf(path, sizeof path, "%.4000s/incoming/log", dir->root);
    int rc = cluster_origin_decode(encoder_slice(&visit->origin),
                                   visit->applied, &log_id, &seed.base);
    if (rc != 0)
        return error_set(error, rc, "the state does not say where the log is");
    rc = make_vote(rebuild, log_id, &seed.base, &seed.vote, error);
    if (rc == 0)
        rc = cluster_home_make(path, &seed, error);
    buffer_unref(seed.base.configuration);
    bool complete = rc == 0 && has_all_aside(dir, log_id, visit->applied);
    return rc == 0 ? install_commit(dir, complete, error) : rc;
}

int rebuild_install(struct rebuild *rebuild, struct error *error)
{
    if (!rebuild->restarting || rebuild->visit.applied == 0)
        return 0;
    return error_wrap(error, install(rebuild, error),
                      "go on with the state of another member");
}

/* ---- Beginning and end ---- */

struct rebuild *rebuild_new(const struct rebuild_parts *parts)
{
    struct rebuild *rebuild = memory_new_zeroed(1, sizeof *rebuild);
    rebuild->parts = *parts;
    (void)members_file_read(parts->dir, &rebuild->members);
    uv_timer_init(parts->loop, &rebuild->timer);
    uv_async_init(parts->loop, &rebuild->ended, on_ended);
    rebuild->timer.data = rebuild;
    rebuild->ended.data = rebuild;
    rebuild->handles = 2;
    uv_timer_start(&rebuild->timer, on_timer, LOOK_EVERY_MS, LOOK_EVERY_MS);
    return rebuild;
}

/* From now on this node acknowledges nothing more. */
static void compare_logs(struct rebuild *rebuild)
{
    const struct visit_thread *visit = &rebuild->visit;
    struct log_base base = {0};
    uint64_t log_id;
    if (!rebuild->restarting || visit->applied == 0 ||
        cluster_origin_decode(encoder_slice(&visit->origin), visit->applied,
                              &log_id, &base) != 0)
        return;
    rebuild->has_passed =
        cluster_has_passed(rebuild->parts.cluster, base.index, base.term);
    buffer_unref(base.configuration);
}

void rebuild_stop(struct rebuild *rebuild)
{
    rebuild->stopping = true;
    keep_members(rebuild);
    compare_logs(rebuild);
    if (!rebuild->visiting)
        return;
    visit_interrupt(&rebuild->visit);
    visit_join(&rebuild->visit);
    rebuild->visiting = false;
    visit_clear(&rebuild->visit);
}

static void on_closed(uv_handle_t *handle)
{
    struct rebuild *rebuild = handle->data;
    if (--rebuild->handles > 0)
        return;
    void (*closed)(void *) = rebuild->closed;
    void *context = rebuild->closed_context;
    visit_clear(&rebuild->visit);
    free(rebuild);
    closed(context);
}

void rebuild_close(struct rebuild *rebuild, void (*closed)(void *context),
                   void *context)
{
    assert(!rebuild->visiting);
    rebuild->closed = closed;
    rebuild->closed_context = context;
    uv_close((uv_handle_t *)&rebuild->timer, on_closed);
    uv_close((uv_handle_t *)&rebuild->ended, on_closed);
}
