#include "scenes.h"

#include "base/memory.h"
#include "operator.h"
#include "scripts.h"
#include "storage/model/feature_level.h"

enum {
    PUBLISHER = 1,
    TOPIC = 1 + PUBLISHER % OPERATOR_TOPICS, /* Where the random operator expects the publisher. */
    KEY = 1,
    /* A request takes this long to connect, or to be answered: longer than an order takes, and
     * shorter than its timeout. */
    SLOW_MS = 900,
    WAIT_MS_MAX = 20000,
};

/* ---- Orders ---- */

/* Runs until the condition holds. A scene that does not get there has tested nothing. */
#define AWAIT(world, condition)                                                                    \
    for (unsigned waited_ms = 0; !world_is_red(world) && !(condition); run_for(world, 1))          \
        if (++waited_ms > WAIT_MS_MAX)                                                             \
    oracle_violate(world, "the scene waits in vain for %s", #condition)

/* Lets the operator carry out an action, and waits for the response. */
static void order(struct world *world, struct client action)
{
    struct client *client = &world->clients.clients[CLIENTS_MAX];
    action.world = world;
    action.number = client->number;
    action.tries = client->tries;
    action.topic = TOPIC;
    action.publisher = PUBLISHER;
    *client = action;
    AWAIT(world, client->action == ACTION_NONE);
}

static void publish(struct world *world, uint32_t count)
{
    struct client *client = &world->clients.clients[0];
    client_publish(client, TOPIC, count, KEY);
    AWAIT(world, client->action == ACTION_NONE);
}

static void replay(struct world *world)
{
    order(world, (struct client){.action = ACTION_REPLAY, .any_state = true});
}

static struct publisher_spec *spec_of(struct world *world)
{
    return &world->clients.specs[PUBLISHER];
}

static bool is_in(const struct world *world, uint64_t position, enum model_state state)
{
    return ledger_has(world->ledger, PUBLISHER, position) &&
           ledger_delivery(world->ledger, PUBLISHER, position).state == state;
}

static bool has_requests(struct world *world, uint64_t count)
{
    return leader_of(world) != NULL && leader_of(world)->requests == count;
}

/* ---- The beginning and the end ---- */

static bool is_ready(struct world *world)
{
    const struct node *leader = leader_of(world);
    return leader != NULL && catalog_identity(leader->catalog)->level == FEATURE_LEVEL_KNOWN;
}

static struct world *begin(const struct sim_options *options, struct sim_result *ret,
                           struct publisher_spec publisher_spec)
{
    struct world *world = memory_new(sizeof *world);
    struct sim_options own = *options;
    own.nodes = 3;
    own.members_change = false;
    own.is_scene = true;
    *ret = (struct sim_result){.hash = 1};
    world_open(world, &own, ret);
    world->quiet = true;
    world->clients.still = true;
    clients_start(world);
    AWAIT(world, is_ready(world));
    *spec_of(world) = publisher_spec;
    world->clients.publishers_made = 1;
    order(world, (struct client){.action = ACTION_TOPIC});
    order(world, (struct client){.action = ACTION_PUBLISHER});
    return world;
}

static void end(struct world *world)
{
    run_for(world, 2 * SLOW_MS);
    world->receivers = (struct receivers){};
    world->clients.still = false;
    close_calm(world);
}

/* ---- Something holds a request back while it connects ---- */

static struct world *begin_connecting(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin(options, ret, (struct publisher_spec){});
    world->receivers.connecting_ms = SLOW_MS;
    publish(world, 1);
    AWAIT(world, has_requests(world, 1));
    return world;
}

void scene_late_pause(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    order(world, (struct client){.action = ACTION_PAUSE});
    end(world);
}

void scene_late_target(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    spec_of(world)->home++;
    order(world, (struct client){.action = ACTION_UPDATE});
    end(world);
}

void scene_late_erasure(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    order(world, (struct client){.action = ACTION_ERASE, .message = 1});
    end(world);
}

void scene_late_transfer(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    run_for(world, SLOW_MS - 100); /* The transfer must still wait for it. */
    if (!world_is_red(world))
        node_begin_handover(leader_of(world));
    end(world);
}

void scene_late_deletion(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    order(world, (struct client){.action = ACTION_DELETE});
    end(world);
}

/* A second request connects at once, and gets a Retry-After. */
void scene_late_retry_after(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_connecting(options, ret);
    world->receivers.connecting_ms = 1;
    world->receivers.status = 503;
    publish(world, 1);
    end(world);
}

/* ---- Replays ---- */

/* Begins with a delivered message, and a second of its key that is in flight. */
static struct world *begin_in_flight(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin(options, ret, (struct publisher_spec){.ordering = ORDERING_KEY});
    publish(world, 1);
    AWAIT(world, is_in(world, 1, MODEL_DELIVERED));
    world->receivers.working_ms = SLOW_MS;
    publish(world, 1);
    AWAIT(world, has_requests(world, 1));
    return world;
}

void scene_cancelled_replay(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_in_flight(options, ret);
    replay(world);
    order(world, (struct client){.action = ACTION_CANCEL, .replay = 1});
    end(world);
}

/* The replay must take the second message too, or the receiver ends with the first. */
void scene_replay_in_flight(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_in_flight(options, ret);
    replay(world);
    end(world);
}

void scene_replay_of_discarded(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin(options, ret, (struct publisher_spec){});
    world->receivers.status = 500;
    publish(world, 1);
    AWAIT(world, is_in(world, 1, MODEL_WAITING));
    order(world, (struct client){.action = ACTION_PAUSE});
    AWAIT(world, is_in(world, 1, MODEL_WAITING));
    order(world, (struct client){.action = ACTION_DISCARD, .message = 1});
    AWAIT(world, is_in(world, 1, MODEL_DISCARDED));
    /* A replay may leave out what the last entry before its read has settled. */
    order(world, (struct client){.action = ACTION_RESUME});
    replay(world);
    end(world);
}

/* ---- Bounded work ---- */

/* Begins with a paused publisher, whose replay has queued many messages of one key. */
static struct world *begin_queued(const struct sim_options *options, struct sim_result *ret,
                                  enum ordering ordering)
{
    enum { QUEUED = 120 };
    struct world *world = begin(options, ret, (struct publisher_spec){.ordering = ordering});
    for (int i = 0; i < QUEUED / BATCH_COUNT_MAX; i++)
        publish(world, BATCH_COUNT_MAX);
    AWAIT(world, is_in(world, QUEUED, MODEL_DELIVERED));
    order(world, (struct client){.action = ACTION_PAUSE});
    replay(world);
    AWAIT(world, is_in(world, QUEUED, MODEL_WAITING));
    return world;
}

/* Each delivery gives up its turn and takes it again, so it changes far more rows than most do. */
void scene_retried_replay(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_queued(options, ret, ORDERING_KEY);
    order(world, (struct client){.action = ACTION_RETRY_ALL, .state = DELIVERY_RETRYING});
    end(world);
}

/* One step gives all of them their places. */
void scene_new_order(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin_queued(options, ret, ORDERING_NONE);
    spec_of(world)->ordering = ORDERING_KEY;
    order(world, (struct client){.action = ACTION_UPDATE});
    end(world);
}

/* ---- Progress ---- */

static void discard_at_once(struct world *world, uint64_t id)
{
    struct node *leader = leader_of(world);
    if (leader == NULL || proposer_check(leader->proposer, 0) != 0)
        return;
    command_decision_encode(proposer_begin(leader->proposer), COMMAND_DISCARD, node_wall_ms(leader),
                            &(struct command_decision){.message_id = id});
    proposer_end(leader->proposer, NULL, NULL, 0);
}

/* One key has a long backlog, which is discarded from its end, faster than reads end. A new message of
 * another key must not wait for that. */
void scene_busy_neighbour(const struct sim_options *options, struct sim_result *ret)
{
    enum { BACKLOG = 700, NEW = BACKLOG + 1, DISCARDS_MAX = 550 };
    struct world *world = begin(options, ret, (struct publisher_spec){.ordering = ORDERING_KEY});
    struct client *client = &world->clients.clients[0];
    world->receivers.working_ms = SLOW_MS;
    for (int i = 0; i < BACKLOG / BATCH_COUNT_MAX; i++)
        publish(world, BATCH_COUNT_MAX);
    AWAIT(world, is_in(world, BACKLOG, MODEL_PARKED));
    for (uint64_t id = BACKLOG; id > BACKLOG - DISCARDS_MAX; id--) {
        discard_at_once(world, id);
        run_for(world, 1);
        if (id == BACKLOG - 50)
            client_publish(client, TOPIC, 1, KEY + 1);
    }
    if (!is_in(world, NEW, MODEL_OPEN) && !is_in(world, NEW, MODEL_DELIVERED))
        oracle_violate(world, "a healthy key waits for the decisions about another");
    end(world);
}

/* Retention removes a message that was discarded before its turn, which moves the publisher's cursor.
 * The leader learns that only from a refused grant. */
void scene_moved_cursor(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin(options, ret, (struct publisher_spec){});
    order(world, (struct client){.action = ACTION_UPDATE_TOPIC, .retention_seconds = 1});
    order(world, (struct client){.action = ACTION_PAUSE});
    publish(world, 2);
    order(world, (struct client){.action = ACTION_DISCARD, .message = 1});
    AWAIT(world, world->ledger->gone[1]);
    order(world, (struct client){.action = ACTION_RESUME});
    AWAIT(world, is_in(world, 2, MODEL_DELIVERED));
    end(world);
}

/* Random runs seldom have the backlog that fills the default window. The leader dies when it is full. */
void scene_wide_window(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world = begin(options, ret, (struct publisher_spec){});
    world->receivers.connecting_ms = 1; /* Responses that overtake others do not widen it. */
    world->receivers.working_ms = 100;
    order(world, (struct client){.action = ACTION_PAUSE});
    for (int i = 0; i < 8 * WIDE_IN_FLIGHT / BATCH_COUNT_MAX; i++)
        publish(world, BATCH_COUNT_MAX);
    order(world, (struct client){.action = ACTION_RESUME});
    AWAIT(world, has_requests(world, WIDE_IN_FLIGHT));
    if (!world_is_red(world))
        node_crash(leader_of(world));
    end(world);
}

/* ---- Batches ---- */

/* `batch` is removed while a batch connects. Its first message then fails, and the others must wait. */
void scene_removed_batch(const struct sim_options *options, struct sim_result *ret)
{
    struct world *world =
        begin(options, ret,
              (struct publisher_spec){
                  .ordering = ORDERING_KEY, .batch = BATCH_ARRAY, .batch_size = BATCH_COUNT_MAX});
    world->receivers.connecting_ms = SLOW_MS;
    world->receivers.status = 500;
    publish(world, BATCH_COUNT_MAX);
    AWAIT(world, has_requests(world, 1));
    spec_of(world)->batch = BATCH_NONE;
    spec_of(world)->had_batch = true;
    order(world, (struct client){.action = ACTION_UPDATE});
    run_for(world, 4 * SLOW_MS);
    end(world);
}
