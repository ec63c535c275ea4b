#include "network.h"

#include "base/memory.h"
#include "node.h"
#include "oracle.h"
#include "trace.h"
#include "world.h"

#include <stdlib.h>
#include <string.h>

enum { LATE_MS = 600 };

struct packet_between {
    struct event event;
    struct node *to;
    unsigned from;
    uint64_t from_id; /* Raft id. */
    char address[16]; /* The sender's address. */
    bool too_far;     /* The receiver lacks entries that are gone from the log. */
    bool is_bootstrap;
    bool is_part; /* The first bytes of entries that are late. */
    uint8_t bootstrap_message[BOOTSTRAP_MESSAGE_BYTES];
    struct raft_message message;
    struct frame_stamp stamp;
    unsigned count;
    struct entry entries[];
};

static void drop(struct event *event)
{
    struct packet_between *packet = (struct packet_between *)event;
    for (unsigned i = 0; i < packet->count; i++)
        entry_unref(&packet->entries[i]);
}

static void on_arrival(struct event *event)
{
    struct packet_between *packet = (struct packet_between *)event;
    if (packet->is_bootstrap) {
        node_receive_bootstrap(packet->to, packet->from, packet->bootstrap_message);
    } else if (packet->is_part) {
        node_receive_part(packet->to, packet->from_id);
    } else {
        /* The replica takes its references. */
        packet->to->joining.behind |= packet->too_far;
        if (packet->to->replica != NULL)
            node_note_address(packet->to, packet->from_id, packet->address);
        node_receive(packet->to, packet->from_id, &packet->message, &packet->stamp,
                     packet->entries);
    }
    free(packet);
}

static struct packet_between *packet_between_new(unsigned count)
{
    struct packet_between *packet = memory_new(sizeof *packet + count * sizeof packet->entries[0]);
    memset(packet, 0, sizeof *packet);
    packet->event.run = on_arrival;
    packet->event.drop = drop;
    packet->count = count;
    return packet;
}

static struct packet_between *copy(const struct packet_between *packet)
{
    struct packet_between *other = packet_between_new(packet->count);
    size_t size = sizeof *packet + packet->count * sizeof packet->entries[0];
    memcpy(other, packet, size);
    for (unsigned i = 0; i < other->count; i++)
        entry_ref(&other->entries[i]);
    return other;
}

static void schedule(struct world *world, struct packet_between *packet, uint64_t delay)
{
    packet->event.owner = packet->to;
    packet->event.boot = packet->to->boot;
    timeline_add(&world->timeline, &packet->event, world->timeline.now_ms + delay);
}

/* Late entries are as on a thin line: both ends see that they are on their way. */
static void note_transit(struct world *world, const struct packet_between *packet, uint64_t delay)
{
    uint64_t *until_ms = &world->network.transit_until_ms[packet->from][packet->to->number];
    struct packet_between *part = packet_between_new(0);
    if (*until_ms < world->timeline.now_ms + delay)
        *until_ms = world->timeline.now_ms + delay;
    part->is_part = true;
    part->to = packet->to;
    part->from_id = packet->from_id;
    schedule(world, part, delay / 2);
}

static void put(struct world *world, struct packet_between *packet)
{
    struct dice *dice = &world->dice;
    uint64_t delay = dice_between(dice, 1, 5);
    if (dice_chance(dice, world->network.late)) {
        delay += dice_below(dice, LATE_MS);
        if (packet->count > 0)
            note_transit(world, packet, delay);
    }
    schedule(world, packet, delay);
}

static bool passes(const struct network *network, const struct packet_between *packet)
{
    enum raft_message_type type = packet->message.type;
    enum pass pass = network->pass[packet->from][packet->to->number];
    bool votes = type == RAFT_REQUEST_VOTE || type == RAFT_REQUEST_VOTE_RESULT;
    return !network->cut[packet->from][packet->to->number] &&
           (pass == PASS_ALL || (pass == PASS_VOTES && votes) ||
            (pass == PASS_NO_ENTRIES && packet->count == 0));
}

/* Takes the packet. A node that is down does not get it, nor does its next process, which has other
 * connections. Returns false if it will not arrive. */
static bool post(struct world *world, struct packet_between *packet)
{
    struct network *network = &world->network;
    struct dice *dice = &world->dice;
    memcpy(packet->address, world->nodes[packet->from].address, sizeof packet->address);
    if (!packet->to->up || !passes(network, packet) || dice_chance(dice, network->loss)) {
        event_drop(&packet->event);
        return false;
    }
    if (dice_chance(dice, network->doubled))
        put(world, copy(packet));
    put(world, packet);
    return true;
}

static bool post_message(struct node *from, struct node *to, const struct raft_message *message,
                         const struct frame_stamp *stamp, const struct entry *entries)
{
    unsigned count = message->type == RAFT_APPEND_ENTRIES ? message->append_entries.n_entries : 0;
    struct packet_between *packet = packet_between_new(count);
    packet->to = to;
    packet->from = from->number;
    packet->from_id = from->disk.raft_id;
    packet->message = *message;
    packet->stamp = *stamp;
    packet->too_far = message->type == RAFT_APPEND_ENTRIES && from->senders[to->number].too_far;
    for (unsigned i = 0; i < count; i++) {
        packet->entries[i] = entries[i];
        entry_ref(&entries[i]);
    }
    return post(from->world, packet);
}

/* ---- The log's entries: raft/cluster/sender.c ---- */

struct line {
    struct node *from;
    struct node *to;
};

/* Sometimes splits the entries in two, as happens with large ones. */
static bool post_entries(const struct line *line, const struct frame *frame)
{
    struct dice *dice = &line->from->world->dice;
    struct raft_message part = frame->message;
    struct raft_append_entries *append = &part.append_entries;
    unsigned count = append->n_entries;
    if (count > 1 && dice_chance(dice, 100)) {
        append->n_entries = (unsigned)dice_between(dice, 1, count - 1);
        if (!post_message(line->from, line->to, &part, &frame->stamp, frame->entries))
            return false;
    } else {
        return post_message(line->from, line->to, &part, &frame->stamp, frame->entries);
    }
    unsigned first = append->n_entries;
    append->prev_log_index += first;
    append->prev_log_term = frame->entries[first - 1].term;
    append->n_entries = count - first;
    return post_message(line->from, line->to, &part, &frame->stamp, frame->entries + first);
}

/* A connection that breaks is noticed, but not at once. */
static int send_frame(void *context, const struct frame *frame)
{
    const struct line *line = context;
    struct world *world = line->from->world;
    if (post_entries(line, frame))
        return 0;
    bool unnoticed = world->network.silent || dice_chance(&world->dice, 500);
    return line->to->up && unnoticed ? 0 : -1;
}

static bool in_transit(void *context)
{
    const struct line *line = context;
    const struct world *world = line->from->world;
    return world->timeline.now_ms <
           world->network.transit_until_ms[line->from->number][line->to->number];
}

static struct sender_context context_of(const struct node *from, struct line *line)
{
    return (struct sender_context){
        .replica = from->replica,
        .heartbeat_ms = HEARTBEAT_MS,
        .election_timeout_ms = ELECTION_MS,
        .send = send_frame,
        .in_transit = in_transit,
        .context = line,
    };
}

static void check_too_far(const struct node *from, const struct node *to)
{
    const struct world *world = from->world;
    if (!world->short_logs && !from->disk.copied && !to->disk.copied && !from->has_gap && !to->gone)
        oracle_violate(from->world, "node %u is too far behind for the log of %u", to->id,
                       from->id);
}

static void send_log(struct node *from, struct node *to, const struct raft_message *message,
                     const struct frame_stamp *stamp)
{
    struct line line = {.from = from, .to = to};
    struct sender_context sender_context = context_of(from, &line);
    struct sender *sender = &from->senders[to->number];
    struct frame_stamp now = *stamp;
    if (sender->raft_id != to->disk.raft_id) {
        sender_close(sender);
        *sender = (struct sender){.raft_id = to->disk.raft_id};
    }
    if (message->type == RAFT_INSTALL_SNAPSHOT) {
        check_too_far(from, to);
        now = (struct frame_stamp){.time_ms = node_clock_ms(from), .promise_ms = ELECTION_MS};
    }
    sender_send(sender, &sender_context, message, &now);
}

/* ---- Reading from disk ---- */

struct reading {
    struct event event;
    unsigned to;
    struct log_read *read;
};

static void drop_reading(struct event *event)
{
    log_read_free(((struct reading *)event)->read);
}

static void on_read(struct event *event)
{
    struct reading *reading = (struct reading *)event;
    struct node *from = event->owner;
    struct line line = {.from = from, .to = &from->world->nodes[reading->to]};
    struct sender_context sender_context = context_of(from, &line);
    uint64_t first = reading->read->first_index;
    from->reading = false;
    if (from->replica == NULL) {
        event_drop(event);
        return;
    }
    if (!sender_take_read(&from->senders[reading->to], &sender_context, reading->read))
        from->has_gap |=
            (mutant_now == MUTANT_LAST_UNREADABLE ? replica_compact : replica_skip_unreadable)(
                from->replica, node_clock_ms(from), store_durable_index(from->store), first);
    free(event);
}

/* Reads what the disk has now, committed or not. The result arrives later, whatever has become of
 * the log by then. */
static struct log_read *read_entries(const struct node *from, uint64_t first)
{
    enum { READ_MAX = 100 };
    uint64_t count = from->disk.durable.last - first + 1;
    return journal_read(from, first, count < READ_MAX ? (size_t)count : READ_MAX);
}

void network_read(struct node *from)
{
    struct world *world = from->world;
    for (unsigned i = 0; i < NODES_MAX; i++)
        sender_drop_read(&from->senders[i], from->replica);
    for (unsigned i = 0; i < NODES_MAX && !from->reading; i++) {
        struct sender *sender = &from->senders[i];
        uint64_t first = sender->wanted_index;
        if (first == 0)
            continue;
        if (entry_array_at(&from->disk.durable, first) == NULL) {
            sender_lost(sender);
            continue;
        }
        struct reading *reading = memory_new_zeroed(1, sizeof *reading);
        reading->event.run = on_read;
        reading->event.drop = drop_reading;
        reading->to = i;
        reading->read = read_entries(from, first);
        sender->wanted_index = 0;
        from->reading = true;
        node_schedule(from, &reading->event,
                      from->disk.slow ? dice_between(&world->dice, 5, 120)
                                      : dice_below(&world->dice, 4));
    }
}

/* ---- All messages ---- */

/* Returns NULL if nobody, or another node, is at that address. */
static struct node *find_receiver(const struct node *from, uint64_t raft_id)
{
    struct node *to = world_machine(from->world, raft_id);
    const char *address = node_reaches_at(from, raft_id);
    return address != NULL && strcmp(address, to->address) == 0 && to->disk.raft_id == raft_id
               ? to
               : NULL;
}

enum replica_path network_path(void *from, uint64_t raft_id)
{
    const struct node *node = from;
    const struct network *network = &node->world->network;
    const struct node *to = find_receiver(node, raft_id);
    if (to == NULL || !to->up)
        return REPLICA_PATH_CLOSED;
    unsigned a = node->number;
    unsigned b = to->number;
    if (network->cut[a][b] && network->closed[a][b])
        return REPLICA_PATH_CLOSED;
    if (network->cut[a][b] || network->cut[b][a] ||
        to->paused_until_ms > node->world->timeline.now_ms)
        return REPLICA_PATH_ABSENT;
    return network->pass[a][b] == PASS_NO_ENTRIES ? REPLICA_PATH_BLOCKED : REPLICA_PATH_OPEN;
}

static void on_close(struct event *event)
{
    free(event); /* The node's turn follows. */
}

void network_announce_close(struct world *world)
{
    for (unsigned i = 0; i < world->count; i++) {
        if (!world->nodes[i].up)
            continue;
        struct event *event = memory_new_zeroed(1, sizeof *event);
        event->run = on_close;
        node_schedule(&world->nodes[i], event, 1);
    }
}

static uint64_t index_in(const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        return message->append_entries.prev_log_index + message->append_entries.n_entries;
    case RAFT_APPEND_ENTRIES_RESULT:
        return message->append_entries_result.last_log_index;
    case RAFT_REQUEST_VOTE:
        return message->request_vote.last_log_index;
    default:
        return 0;
    }
}

void network_send(struct node *from, const struct raft_message *message,
                  const struct frame_stamp *stamp)
{
    struct world *world = from->world;
    struct node *to = find_receiver(from, message->server_id);
    oracle_message(from, message);
    trace(world, TRACE_SAY, from->id, message->server_id & 0xffff, message->type,
          index_in(message));
    if (to == NULL)
        return;
    if (message->type == RAFT_INSTALL_SNAPSHOT || message->type == RAFT_APPEND_ENTRIES)
        send_log(from, to, message, stamp);
    else
        (void)post_message(from, to, message, stamp, NULL);
}

void network_send_bootstrap(struct node *from, unsigned to,
                            const uint8_t bootstrap_message[BOOTSTRAP_MESSAGE_BYTES])
{
    struct packet_between *packet = packet_between_new(0);
    packet->to = &from->world->nodes[to];
    packet->from = from->number;
    packet->is_bootstrap = true;
    memcpy(packet->bootstrap_message, bootstrap_message, BOOTSTRAP_MESSAGE_BYTES);
    (void)post(from->world, packet);
}
