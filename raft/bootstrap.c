#include "raft/bootstrap.h"

#include "base/codec.h"
#include "raft/entry.h"

#include <assert.h>

enum { MESSAGE_VERSION = 1, MESSAGE_LOG_ID = 17 };

/* By node id, so that all have the same order. */
static void add_member(struct bootstrap *bootstrap, uint32_t node_id)
{
    unsigned at = bootstrap->count++;
    assert(at < BOUND_PEERS);
    for (; at > 0 && bootstrap->members[at - 1].node_id > node_id; at--)
        bootstrap->members[at] = bootstrap->members[at - 1];
    bootstrap->members[at] = (struct bootstrap_member){.node_id = node_id};
}

static struct bootstrap_member *find(struct bootstrap *bootstrap,
                                     uint32_t node_id)
{
    for (unsigned i = 0; i < bootstrap->count; i++)
        if (bootstrap->members[i].node_id == node_id)
            return &bootstrap->members[i];
    return NULL;
}

static const char *address_of(const struct cluster_address *members,
                              size_t count, uint32_t node_id)
{
    for (size_t i = 0; i < count; i++)
        if (members[i].node_id == node_id)
            return members[i].address;
    return "";
}

void bootstrap_init(struct bootstrap *bootstrap, uint32_t node_id,
                    uint64_t nonce, const struct cluster_address *members,
                    size_t count)
{
    struct encoder list = {0};
    *bootstrap = (struct bootstrap){.node_id = node_id};
    for (size_t i = 0; i < count; i++)
        add_member(bootstrap, members[i].node_id);
    for (unsigned i = 0; i < bootstrap->count; i++) {
        uint32_t id = bootstrap->members[i].node_id;
        encoder_u32(&list, id);
        encoder_string(&list, slice_text(address_of(members, count, id)));
    }
    bootstrap->list = entry_checksum(encoder_slice(&list)) | 1;
    encoder_close(&list);
    find(bootstrap, node_id)->nonce = nonce;
}

void bootstrap_init_done(struct bootstrap *bootstrap, uint32_t node_id,
                         uint64_t nonce, uint64_t log_id)
{
    *bootstrap = (struct bootstrap){.node_id = node_id, .log_id = log_id};
    add_member(bootstrap, node_id);
    bootstrap->members[0].nonce = nonce;
}

static bool reaches_all(const struct bootstrap *bootstrap)
{
    for (unsigned i = 0; i < bootstrap->count; i++)
        if (!bootstrap->members[i].reached &&
            bootstrap->members[i].node_id != bootstrap->node_id)
            return false;
    return true;
}

void bootstrap_encode(const struct bootstrap *bootstrap,
                      uint8_t message[BOOTSTRAP_MESSAGE_BYTES])
{
    const struct bootstrap_member *own =
        find((struct bootstrap *)bootstrap, bootstrap->node_id);
    message[0] = MESSAGE_VERSION;
    put_u64(message + 1, bootstrap->list);
    bool tells = bootstrap->log_id != 0 || reaches_all(bootstrap);
    put_u64(message + 9, tells ? own->nonce : 0);
    put_u64(message + MESSAGE_LOG_ID, bootstrap->log_id);
}

/* 0 while a nonce is missing. */
static uint64_t make_log_id(const struct bootstrap *bootstrap)
{
    uint8_t bytes[8 + 8 * BOUND_PEERS];
    put_u64(bytes, bootstrap->list);
    for (unsigned i = 0; i < bootstrap->count; i++) {
        if (bootstrap->members[i].nonce == 0)
            return 0;
        put_u64(bytes + 8 + (size_t)i * 8, bootstrap->members[i].nonce);
    }
    return entry_checksum(slice_of(bytes, 8 + (size_t)bootstrap->count * 8)) |
           1;
}

static int alone_already(struct error *error, uint32_t node_id)
{
    return error_set(error, ERR_CONFLICT,
                     "node %u has a cluster of its own, from a start without "
                     "the others: to join it, start this node with --join and "
                     "its URL; or stop it, move its data directory away (its "
                     "messages stay there) and start it with --initial-cluster",
                     node_id);
}

/* Whoever has founded must have done so with the nonces that are known. */
static int check_log_ids(const struct bootstrap *bootstrap, uint64_t log_id,
                         struct error *error)
{
    for (unsigned i = 0; i < bootstrap->count; i++) {
        const struct bootstrap_member *member = &bootstrap->members[i];
        if (member->log_id != 0 && member->nonce == 0)
            return alone_already(error, member->node_id);
        if (member->log_id != 0 && log_id != 0 && member->log_id != log_id)
            return error_set(error, ERR_STALE,
                             "node %u belongs to a cluster that was founded "
                             "with an earlier state of this node",
                             member->node_id);
    }
    return 0;
}

/* One who has founded has reached all, and the others follow. */
static bool may_create(const struct bootstrap *bootstrap, uint64_t log_id)
{
    for (unsigned i = 0; i < bootstrap->count; i++) {
        const struct bootstrap_member *member = &bootstrap->members[i];
        if (member->log_id != 0 && member->log_id == log_id)
            return true;
    }
    return reaches_all(bootstrap);
}

void bootstrap_set_peer(struct bootstrap *bootstrap, uint32_t node_id,
                        bool reached, bool has_log)
{
    struct bootstrap_member *member = find(bootstrap, node_id);
    if (member == NULL)
        return;
    member->reached = reached;
    member->has_log = has_log;
}

/* Why this member is missing; 0: it is not. A log alone does not say whether
 * its cluster knows this node: only what the member tells does. */
static int describe_missing(const struct bootstrap *bootstrap,
                            const struct bootstrap_member *member,
                            struct error *ret)
{
    if (member->nonce == 0 && member->log_id != 0)
        return alone_already(ret, member->node_id);
    if (!member->reached)
        return error_set(ret, ERR_UNAVAILABLE,
                         "node %u is not reached at its address in "
                         "--initial-cluster",
                         member->node_id);
    if (member->nonce != 0)
        return 0;
    if (member->has_log)
        return error_set(ret, ERR_CONFLICT,
                         "node %u has a cluster, and does not speak to this "
                         "node: /api/cluster there tells whether it was "
                         "started alone once, or has another address for node "
                         "%u",
                         member->node_id, bootstrap->node_id);
    return error_set(
        ret, ERR_UNAVAILABLE,
        "node %u does not answer: does it reach this node (%u) at "
        "its address in --initial-cluster? It must reach all others, too",
        member->node_id, bootstrap->node_id);
}

bool bootstrap_describe_wait(const struct bootstrap *bootstrap,
                             struct error *ret)
{
    for (unsigned i = 0; i < bootstrap->count && bootstrap->log_id == 0; i++)
        if (bootstrap->members[i].node_id != bootstrap->node_id &&
            describe_missing(bootstrap, &bootstrap->members[i], ret) != 0)
            return true;
    return false;
}

int bootstrap_receive(struct bootstrap *bootstrap, uint32_t node_id,
                      struct slice message, uint64_t *ret_log_id,
                      struct error *error)
{
    struct decoder from = decoder_of(message);
    uint8_t version = decoder_u8(&from);
    uint64_t list = decoder_u64(&from);
    uint64_t nonce = decoder_u64(&from);
    uint64_t log_id = decoder_u64(&from);
    struct bootstrap_member *member = find(bootstrap, node_id);
    if (version != MESSAGE_VERSION)
        return error_set(error, ERR_VERSION,
                         "its bootstrap message has version %u", version);
    if (!decoder_done(&from))
        return error_set(error, ERR_CORRUPT,
                         "its bootstrap message is damaged");
    *ret_log_id = 0;
    if (bootstrap->log_id != 0)
        return 0;
    if (member == NULL || (list != 0 && list != bootstrap->list))
        return error_set(error, ERR_CONFLICT,
                         "node %u has another --initial-cluster: give all "
                         "first members the same",
                         node_id);
    member->nonce = nonce;
    member->log_id = log_id;
    uint64_t id = make_log_id(bootstrap);
    *ret_log_id = may_create(bootstrap, id) ? id : 0;
    return check_log_ids(bootstrap, id, error);
}

bool bootstrap_sender_waits(struct slice message)
{
    return message.length == BOOTSTRAP_MESSAGE_BYTES &&
           get_u64(message.data + MESSAGE_LOG_ID) == 0;
}
