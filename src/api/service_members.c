/* Changes of the cluster that somebody asks for: who leads, and who is a member. Each
 * is recorded in the log first, with its author. */
#include "service_internal.h"

#include "base/clock.h"
#include "base/memory.h"
#include "src/rebuild/invite.h"

#include <stdlib.h>
#include <string.h>

/* An invited node restarts its search for a cluster at once, and is a learner soon
 * after. */
enum { JOIN_MS = 15000 };

struct member_change {
    struct service *service;
    LIST_ENTRY(member_change) link; /* While an invited node is waited for. */
    uint64_t ticket;
    uint32_t node_id; /* 0: any, or not known yet. */
    char address[DOOR_ADDRESS];
    uint64_t until_ms;
    struct error error;
};

/* ---- Answers ---- */

static void answer(struct member_change *change, int code, const char *field,
                   const char *detail)
{
    struct backend_result result = {.ticket = change->ticket,
                                    .code = code,
                                    .field = field,
                                    .detail = detail};
    service_answer(change->service, &result);
    free(change);
}

/* The same where the operation's call may not have returned yet. The words are
 * static. */
static void refuse(struct member_change *change, int code, const char *field,
                   const char *detail)
{
    service_refuse(change->service, change->ticket, code, field, detail);
    free(change);
}

static struct member_change *new_change(struct service *service,
                                        uint64_t ticket, uint32_t node_id)
{
    struct member_change *change = memory_new_zeroed(1, sizeof *change);
    change->service = service;
    change->ticket = ticket;
    change->node_id = node_id;
    return change;
}

/* Finds a member by its id, or by its address if that is 0. */
static bool find_member(const struct service *service, uint32_t node_id,
                        const char *address, struct cluster_member *ret)
{
    struct cluster_member members[PEERS_MAX];
    unsigned count =
        cluster_members(service->parts.cluster, members, PEERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        *ret = members[i];
        if (node_id != 0 ? members[i].node_id == node_id
                         : strcmp(members[i].address, address) == 0)
            return true;
    }
    return false;
}

static void record(struct member_change *change, enum command_type type,
                   uint32_t from, uint32_t to, proposal_done done)
{
    struct proposer *proposer = change->service->parts.proposer;
    const struct command_transfer command = {.from = from, .to = to};
    command_transfer_encode(proposer_begin(proposer), type, clock_wall_ms(),
                            &command);
    proposer_sign(proposer, &change->service->author);
    proposer_end(proposer, done, change, change->ticket);
}

/* ---- Leadership ---- */

static const char no_target[] =
    "is invalid: the id of another voter that is up is expected";

static void on_handed_over(void *context, int code, bool drained)
{
    struct member_change *change = context;
    (void)drained; /* Deliveries in doubt are marked when sent again. */
    if (code == ERR_NOT_FOUND || code == ERR_UNAVAILABLE)
        answer(change, ERR_INVALID, "to", no_target);
    else if (code == ERR_CANCELLED)
        answer(change, ERR_UNKNOWN_OUTCOME, NULL,
               "this node ends and gives leadership to whom it can");
    else
        answer(change, code, NULL, NULL);
}

/* Returns whether there is another voter, with this id unless that is 0. */
static bool has_target(const struct service *service, uint32_t to)
{
    struct cluster_member members[PEERS_MAX];
    unsigned count =
        cluster_members(service->parts.cluster, members, PEERS_MAX);
    for (unsigned i = 0; i < count; i++)
        if (members[i].voter && members[i].node_id != service->parts.node_id &&
            (to == 0 || members[i].node_id == to))
            return true;
    return false;
}

static void refuse_transfer(struct member_change *change, int code)
{
    if (code == ERR_NOT_FOUND)
        refuse(change, ERR_INVALID, "to", no_target);
    else
        refuse(change, code, NULL,
               code == ERR_BUSY ? "leadership is being given away already"
                                : NULL);
}

static void on_transfer_recorded(void *context, uint64_t ticket, int code,
                                 uint64_t index,
                                 const struct command_result *result)
{
    struct member_change *change = context;
    (void)ticket;
    (void)index;
    (void)result;
    if (code == 0)
        code = handover_start(change->service->parts.handover, change->node_id,
                              true, on_handed_over, change);
    if (code != 0)
        refuse_transfer(change, code);
}

/* Once the transfer has begun, this node's log accepts no more entries. */
void service_transfer(void *context, uint64_t ticket, uint32_t to)
{
    struct service *service = context;
    struct member_change *change = new_change(service, ticket, to);
    int rc = service_change_check(service);
    if (rc == 0 && !has_target(service, to))
        rc = ERR_NOT_FOUND;
    if (rc != 0)
        refuse_transfer(change, rc);
    else
        record(change, COMMAND_TRANSFER, service->parts.node_id, to,
               on_transfer_recorded);
}

/* ---- Removal ---- */

static int code_of(int code)
{
    if (code == ERR_BUSY || code == ERR_NOT_LEADER)
        return ERR_UNAVAILABLE;
    return code == ERR_VERSION ? ERR_CONFLICT : code;
}

static void on_removed(void *context, const struct error *error)
{
    struct member_change *change = context;
    change->error = *error;
    const char *detail = error->code == 0 ? NULL : change->error.text;
    struct backend_result result = {.ticket = change->ticket,
                                    .code = code_of(error->code),
                                    .detail = detail};
    service_answer(change->service, &result);
    free(change);
}

static void on_removal_recorded(void *context, uint64_t ticket, int code,
                                uint64_t index,
                                const struct command_result *result)
{
    struct member_change *change = context;
    (void)ticket;
    (void)index;
    (void)result;
    if (code != 0)
        answer(change, code, NULL, NULL);
    else
        cluster_remove_member(change->service->parts.cluster, change->node_id,
                              on_removed, change);
}

/* The next leader is asked the same, and removes this node. */
static void on_given_away(void *context, int code, bool drained)
{
    struct member_change *change = context;
    (void)drained;
    if (code == 0)
        answer(change, ERR_UNAVAILABLE, NULL, "another node leads now");
    else
        answer(change, ERR_CONFLICT, NULL,
               "it leads, and no other voter can take over now");
}

static void remove_leader(struct member_change *change)
{
    int rc = has_target(change->service, 0)
                 ? handover_start(change->service->parts.handover, 0, true,
                                  on_given_away, change)
                 : ERR_NOT_FOUND;
    if (rc == ERR_NOT_FOUND)
        refuse(change, ERR_CONFLICT, NULL,
               "it is the only voter: nothing would be left");
    else if (rc != 0)
        refuse_transfer(change, rc);
}

void service_member_remove(void *context, uint64_t ticket, uint32_t node_id)
{
    struct service *service = context;
    struct member_change *change = new_change(service, ticket, node_id);
    struct cluster_member member;
    int rc = service_change_check(service);
    if (rc == 0 && !find_member(service, node_id, NULL, &member))
        rc = ERR_NOT_FOUND;
    if (rc != 0)
        refuse(change, rc, NULL, NULL);
    else if (node_id == service->parts.node_id)
        remove_leader(change);
    else
        record(change, COMMAND_MEMBER_REMOVE, node_id, 0, on_removal_recorded);
}

/* ---- Addition ---- */

static void on_invited(void *context, const struct error *error)
{
    struct member_change *change = context;
    change->error = *error;
    if (error->code != 0) {
        answer(change, error->code == ERR_CONFLICT ? ERR_CONFLICT : ERR_INVALID,
               error->code == ERR_CONFLICT ? NULL : "raft", change->error.text);
        return;
    }
    change->until_ms = clock_ms() + JOIN_MS;
    LIST_INSERT_HEAD(&change->service->joining, change, link);
}

static void on_addition_recorded(void *context, uint64_t ticket, int code,
                                 uint64_t index,
                                 const struct command_result *result)
{
    struct member_change *change = context;
    struct service *service = change->service;
    struct cluster_member own;
    (void)ticket;
    (void)index;
    (void)result;
    if (code != 0 || !find_member(service, service->parts.node_id, NULL, &own))
        answer(change, code != 0 ? code : ERR_UNAVAILABLE, NULL, NULL);
    else
        invite_send(service->parts.loop, service->parts.cluster,
                    service->parts.node_id, own.address, change->address,
                    on_invited, change);
}

void service_member_add(void *context, uint64_t ticket, uint32_t node_id,
                        struct slice address)
{
    struct service *service = context;
    struct member_change *change = new_change(service, ticket, node_id);
    struct cluster_member member;
    if (address.length > 0 && address.length < sizeof change->address)
        memcpy(change->address, address.data, address.length);
    int rc = service_change_check(service);
    if (rc != 0)
        refuse(change, rc, NULL, NULL);
    else if (find_member(service, 0, change->address, &member))
        refuse(change, ERR_EXISTS, "raft", NULL);
    else if (node_id != 0 && find_member(service, node_id, NULL, &member))
        refuse(change, ERR_EXISTS, "id", NULL);
    else
        record(change, COMMAND_MEMBER_ADD, 0, node_id, on_addition_recorded);
}

void service_members_look(struct service *service)
{
    struct member_change *change;
    struct member_change *next;
    struct cluster_member member;
    LIST_FOREACH_SAFE(change, &service->joining, link, next)
    {
        bool found = find_member(service, 0, change->address, &member);
        if (!found && clock_ms() < change->until_ms)
            continue;
        LIST_REMOVE(change, link);
        answer(change, found ? 0 : ERR_UNKNOWN_OUTCOME, NULL,
               found ? NULL
                     : "the node was invited, and has not joined yet: its log "
                       "says why");
    }
}

void service_members_free(struct service *service)
{
    while (!LIST_EMPTY(&service->joining)) {
        struct member_change *change = LIST_FIRST(&service->joining);
        LIST_REMOVE(change, link);
        free(change);
    }
}
