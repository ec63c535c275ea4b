/* An operator's changes of the cluster: who leads, and who is a member. The audit log is told of
 * each once it has happened (service_note.c), and then the request is answered. */
#include "service_internal.h"

#include "base/clock.h"
#include "base/memory.h"
#include "storage/model/feature_level.h"

#include <stdlib.h>
#include <string.h>

struct member_change {
    struct service *service;
    uint64_t ticket;
    enum command_type type;
    uint32_t node_id; /* The member's id; 0: any member, or not known yet. */
    char address[MEMBER_ADDRESS_SIZE];
    struct author author;
    uint32_t repeated; /* The deliveries that a transfer has left in flight. */
    struct arena kept; /* The author's texts. */
};

static void free_change(struct member_change *change)
{
    arena_close(&change->kept);
    free(change);
}

/* ---- Answers ---- */

static void answer(struct member_change *change, int code, const char *field, const char *detail)
{
    struct backend_result result = {.ticket = change->ticket,
                                    .code = code,
                                    .field = field,
                                    .detail = detail,
                                    .repeated = change->repeated};
    service_answer(change->service, &result);
    free_change(change);
}

/* Answers in a later turn, for callers whose operation has not returned yet. The texts must be
 * static. */
static void refuse(struct member_change *change, int code, const char *field, const char *detail)
{
    service_refuse(change->service, change->ticket, code, field, detail);
    free_change(change);
}

static struct member_change *new_change(struct service *service, uint64_t ticket, uint32_t node_id)
{
    struct member_change *change = memory_new_zeroed(1, sizeof *change);
    change->service = service;
    change->ticket = ticket;
    change->node_id = node_id;
    change->author = service_author_keep(service, &change->kept);
    return change;
}

/* Looks for a member by its address, or by its id if the address is NULL. Returns its id, or 0. */
static uint32_t find_member(const struct service *service, uint32_t node_id, const char *address)
{
    struct cluster_member members[PEERS_MAX];
    unsigned count = cluster_members(service->parts.cluster, members, PEERS_MAX);
    for (unsigned i = 0; i < count; i++)
        if (address == NULL ? members[i].node_id == node_id
                            : strcmp(members[i].address, address) == 0)
            return members[i].node_id;
    return 0;
}

/* ---- Leadership ---- */

static const char *no_target(const struct member_change *change)
{
    return change->node_id != 0 ? "is invalid: the id of another voter that is up is expected"
                                : "cannot be chosen: a transfer needs another voter that is up";
}

static void on_noted(void *context)
{
    answer(context, 0, NULL, NULL);
}

static void on_handed_over(void *context, int code, uint32_t open)
{
    struct member_change *change = context;
    change->repeated = open;
    if (code == 0)
        service_note_transfer(change->service, &change->author,
                              cluster_leader_id(change->service->parts.cluster), on_noted, change);
    else if (code == ERR_NOT_FOUND)
        answer(change, ERR_INVALID, "to", no_target(change));
    /* Not 503: clients would repeat it, and each try holds up publishing. */
    else if (code == ERR_UNAVAILABLE)
        answer(change, ERR_CONFLICT, NULL,
               "the successor did not take over in time: it is down, stopping or behind");
    else if (code == ERR_CANCELLED)
        answer(change, ERR_UNKNOWN_OUTCOME, NULL,
               "this node is stopping, and hands leadership to any voter that is up");
    else
        answer(change, code, NULL, NULL);
}

/* Returns whether another voter exists. Unless `to` is 0, it must have that id. */
static bool has_target(const struct service *service, uint32_t to)
{
    struct cluster_member members[PEERS_MAX];
    unsigned count = cluster_members(service->parts.cluster, members, PEERS_MAX);
    for (unsigned i = 0; i < count; i++)
        if (members[i].voter && members[i].node_id != service->parts.node_id &&
            (to == 0 || members[i].node_id == to))
            return true;
    return false;
}

static void refuse_transfer(struct member_change *change, int code)
{
    if (code == ERR_NOT_FOUND)
        refuse(change, ERR_INVALID, "to", no_target(change));
    else
        refuse(change, code, NULL,
               code == ERR_BUSY ? "a leadership transfer is already in progress" : NULL);
}

/* ---- Members ---- */

/* The change stands even if its report was lost. The next leader then reports it. */
static void on_reported(void *context, uint64_t, int, uint64_t, const struct command_result *)
{
    answer(context, 0, NULL, NULL);
}

static void on_changed(void *context, const struct error *error)
{
    struct member_change *change = context;
    struct service *service = change->service;
    int code = error->code;
    service->members_changing--;
    if (code == 0 && change->type == COMMAND_MEMBER_ADD)
        change->node_id = find_member(service, 0, change->address);
    if (code == 0 &&
        service_report_members(service, change->node_id, &change->author, on_reported, change))
        return;
    if (code == ERR_BUSY || code == ERR_NOT_LEADER)
        code = ERR_UNAVAILABLE;
    else if (code == ERR_VERSION)
        code = ERR_CONFLICT;
    answer(context, code, code == ERR_INVALID ? "raft" : NULL, code == 0 ? NULL : error->text);
}

/* Answers a request to remove the leader, once that has stepped down. The client repeats
 * the request, and the next leader removes this node. */
static void on_stepped_down(void *context, int code, uint32_t)
{
    struct member_change *change = context;
    if (code == 0)
        answer(change, ERR_UNAVAILABLE, NULL, "another node leads now");
    else
        answer(change, ERR_CONFLICT, NULL, "it leads, and no other voter can take over now");
}

static void remove_leader(struct member_change *change)
{
    int rc = has_target(change->service, 0)
                 ? handover_start(change->service->parts.handover, 0, true, on_stepped_down, change)
                 : ERR_NOT_FOUND;
    if (rc == ERR_NOT_FOUND)
        refuse(change, ERR_CONFLICT, NULL, "it is the only voter: nothing would be left");
    else if (rc != 0)
        refuse_transfer(change, rc);
}

/* ---- The operations ---- */

static void carry_out(struct member_change *change, enum command_type type)
{
    const struct service_parts *parts = &change->service->parts;
    change->type = type;
    if (change->type == COMMAND_TRANSFER) {
        int rc = handover_start(parts->handover, change->node_id, true, on_handed_over, change);
        if (rc != 0)
            refuse_transfer(change, rc);
        return;
    }
    int rc = change->type == COMMAND_MEMBER_ADD
                 ? cluster_add_member(parts->cluster, change->address, on_changed, change)
                 : cluster_remove_member(parts->cluster, change->node_id, on_changed, change);
    if (rc == 0)
        change->service->members_changing++;
    else
        refuse(change, rc, NULL, NULL);
}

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
        carry_out(change, COMMAND_TRANSFER);
}

void service_member_remove(void *context, uint64_t ticket, uint32_t node_id)
{
    struct service *service = context;
    struct member_change *change = new_change(service, ticket, node_id);
    int rc = service_change_check(service);
    if (rc == 0 && find_member(service, node_id, NULL) == 0)
        rc = ERR_NOT_FOUND;
    if (rc != 0)
        refuse(change, rc, NULL, NULL);
    else if (node_id == service->parts.node_id)
        remove_leader(change);
    else
        carry_out(change, COMMAND_MEMBER_REMOVE);
}

void service_member_add(void *context, uint64_t ticket, uint32_t node_id, struct slice address)
{
    struct service *service = context;
    struct member_change *change = new_change(service, ticket, node_id);
    if (address.length > 0 && address.length < sizeof change->address)
        memcpy(change->address, address.data, address.length);
    int rc = service_change_check(service);
    if (rc != 0)
        refuse(change, rc, NULL, NULL);
    else if (find_member(service, 0, change->address) != 0)
        refuse(change, ERR_EXISTS, "raft", NULL);
    else if (find_member(service, node_id, NULL) != 0)
        refuse(change, ERR_EXISTS, "id", NULL);
    else
        carry_out(change, COMMAND_MEMBER_ADD);
}
