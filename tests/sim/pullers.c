#include "pullers.h"

#include "base/memory.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    WAIT_SECONDS = 3,
    GIVE_UP_MS = 3500,
    SLEEP_MS_MOST = 3 * PULL_PATIENCE_MS,
    POLLS_MAX = PULL_WORKERS, /* So that those of sleepers crowd others. */
};

static const char *const names[PULL_TOKENS] = {"a", "b"};

struct pulled {
    struct pull_request queued;
    struct delivery_send send;
    uint32_t name;
    uint64_t index; /* The last entry that its sender had applied. */
    uint64_t started_ms;
};

struct polling {
    struct event event;
    struct world *world;
    uint64_t ticket; /* The worker is its remainder. */
};

void pullers_run(const struct sim_options *options, struct sim_result *ret)
{
    struct sim_options pulling = *options;
    pulling.pulls = true;
    sim_run(&pulling, ret);
}

/* A change of its target may take a publisher to the other token, or to HTTP and back. */
void pullers_name(const struct world *world, uint32_t publisher_id, uint8_t home, char target[24])
{
    uint32_t turn = (publisher_id + home) % 5;
    if (world->options.pulls && turn != 0)
        snprintf(target, 24, PULL_SCHEME "%s/%u-%u", names[turn % PULL_TOKENS], publisher_id, home);
}

static uint32_t name_of(const struct publisher_options *options)
{
    return slice_is(pull_name(options->target), names[1]);
}

/* ---- Workers ---- */

static struct pull_queue *queue_of(struct node *node);
static void on_begin(struct event *event);

static struct event *polling_new(struct world *world, uint64_t ticket, void (*run)(struct event *))
{
    struct polling *polling = memory_new(sizeof *polling);
    *polling = (struct polling){.event.run = run, .world = world, .ticket = ticket};
    return &polling->event;
}

/* The worker gives up the poll that it has, and begins the next one later. Returns its ticket. */
static uint64_t poll_after(struct world *world, uint64_t worker, uint64_t delay_ms)
{
    uint64_t ticket = world->pullers.tickets[worker] += PULL_WORKERS;
    timeline_add(&world->timeline, polling_new(world, ticket, on_begin),
                 world->timeline.now_ms + delay_ms);
    return ticket;
}

static bool is_awaited(const struct world *world, uint64_t ticket)
{
    return world->pullers.tickets[ticket % PULL_WORKERS] == ticket;
}

static void on_poll(struct event *event)
{
    struct node *node = event->owner;
    uint64_t ticket = ((struct polling *)event)->ticket;
    uint32_t name = ticket % PULL_TOKENS;
    const struct pull_poll poll = {.name = slice_text(names[name]),
                                   .max = (uint32_t)dice_between(&node->world->dice, 1, 6),
                                   .wait_seconds =
                                       dice_chance(&node->world->dice, 100) ? 0 : WAIT_SECONDS};
    free(event);
    if (leadership_is_running(node->leadership) &&
        pull_queue_poll(queue_of(node), &poll, ticket, node_clock_ms(node)) == 0)
        node->pull.polls[name]++;
    else if (is_awaited(node->world, ticket))
        (void)poll_after(node->world, ticket % PULL_WORKERS, 50);
}

/* It asks a node that believes to lead. Both workers of a token fall asleep together. */
static void on_begin(struct event *event)
{
    struct world *world = ((struct polling *)event)->world;
    uint64_t ticket = ((struct polling *)event)->ticket;
    uint64_t worker = ticket % PULL_WORKERS;
    struct node *leader = NULL;
    free(event);
    if (!is_awaited(world, ticket))
        return;
    for (unsigned i = 0; i < world->count; i++)
        if (world->nodes[i].leadership != NULL &&
            leadership_is_running(world->nodes[i].leadership) &&
            (leader == NULL || dice_chance(&world->dice, 500)))
            leader = &world->nodes[i];
    ticket = poll_after(world, worker, leader == NULL ? 50 : GIVE_UP_MS);
    if (leader == NULL)
        return;
    node_schedule(leader, polling_new(world, ticket, on_poll), dice_below(&world->dice, 4));
    if (world->quiet || !dice_chance(&world->dice, 15))
        return;
    uint64_t sleep_ms = dice_between(&world->dice, 500, SLEEP_MS_MOST);
    (void)poll_after(world, worker, sleep_ms);
    (void)poll_after(world, (worker + PULL_TOKENS) % PULL_WORKERS, sleep_ms);
    world->result->totals.sleeps++;
}

void pullers_start(struct world *world)
{
    for (uint64_t worker = 0; world->options.pulls && worker < PULL_WORKERS; worker++) {
        world->pullers.tickets[worker] = worker;
        (void)poll_after(world, worker, dice_below(&world->dice, 3000));
    }
}

/* ---- Events of the queue ---- */

static bool on_wake(void *context, uint32_t publisher_id)
{
    struct node *node = context;
    return leadership_wake(node->leadership, publisher_id, node_wall_ms(node));
}

/* As in receivers.c, the requests of a leader that has overslept reach nobody. */
static bool on_allows(void *context, struct pull_request *queued)
{
    struct node *node = context;
    if (node->leading_term < node->world->oracle.elected_term && node_overslept(node))
        return false;
    return mutant_now == MUTANT_PULL_UNASKED ||
           leadership_admit(node->leadership, queued->epoch, queued->publisher_id, queued->token,
                            node_wall_ms(node));
}

static void pulled_free(struct node *node, struct pulled *pulled)
{
    node->pull.fetched[pulled->name] -= pulled->queued.receipt != 0;
    shared_message_unref(pulled->send.shared);
    free(pulled);
}

static void on_end(void *context, struct pull_request *queued, enum pull_end end)
{
    struct node *node = context;
    struct pulled *pulled = container_of(queued, struct pulled, queued);
    const struct attempt attempt = {.class =
                                        end == PULL_TIMED_OUT ? ATTEMPT_TIMEOUT : ATTEMPT_CONNECT,
                                    .started_ms = pulled->started_ms};
    const struct target_result result = {.epoch = queued->epoch,
                                         .publisher_id = queued->publisher_id,
                                         .token = queued->token,
                                         .end = end == PULL_NOT_SENT ? TARGET_NOT_SENT
                                                                     : TARGET_ATTEMPTED,
                                         .attempt = &attempt};
    if (end != PULL_CANCELLED)
        leadership_report(node->leadership, &result, node_wall_ms(node));
    pulled_free(node, pulled);
}

static void on_answer(void *context, struct pull_answer *answer)
{
    struct node *node = context;
    struct world *world = node->world;
    struct pull_request *queued;
    bool is_lost = !is_awaited(world, answer->ticket);
    node->pull.polls[answer->ticket % PULL_TOKENS]--;
    if (!is_lost)
        (void)poll_after(world, answer->ticket % PULL_WORKERS,
                         dice_between(&world->dice, 1, 40) +
                             (answer->retry_seconds != 0 ? 200u : 0u));
    while ((queued = pull_queue_peek(node->pull.queue, answer)) != NULL) {
        struct pulled *pulled = container_of(queued, struct pulled, queued);
        if (!pull_queue_fetch(node->pull.queue, answer, queued, node_clock_ms(node)))
            continue;
        if (pulled->name != answer->ticket % PULL_TOKENS)
            oracle_violate(world, "publisher %u is fetched by another token", queued->publisher_id);
        node->pull.fetched[pulled->name]++;
        world->result->totals.fetched++;
        pulled->started_ms = node_wall_ms(node);
        receivers_take_fetched(node, &pulled->send, pulled->index, queued->receipt, is_lost);
    }
}

static struct pull_queue *queue_of(struct node *node)
{
    const struct pull_events events = {
        .context = node, .wake = on_wake, .allows = on_allows, .end = on_end, .answer = on_answer};
    if (node->pull.queue == NULL)
        node->pull.queue = pull_queue_new(&events, POLLS_MAX, dice_bits(&node->world->dice));
    return node->pull.queue;
}

/* ---- The port ---- */

struct demand pullers_demand(void *node, uint32_t publisher_id,
                             const struct publisher_options *options, struct slice topic)
{
    struct demand demand =
        pull_queue_demand(queue_of(node), publisher_id, options, topic, node_clock_ms(node));
    return mutant_now == MUTANT_DEMAND_IGNORED ? (struct demand){.more = BOUND_OPEN_POSITIONS}
                                               : demand;
}

void pullers_send(struct node *node, const struct delivery_send *send)
{
    struct pulled *pulled = memory_new(sizeof *pulled);
    *pulled = (struct pulled){.send = *send,
                              .name = name_of(send->options),
                              .index = catalog_applied_index(node->catalog)};
    shared_message_ref(send->shared);
    oracle_dispatches(node, send->publisher_id);
    pull_queue_add(queue_of(node), &pulled->queued, send, node_clock_ms(node));
}

void pullers_recall(void *context, uint32_t publisher_id)
{
    struct node *node = context;
    if (node->pull.queue != NULL)
        pull_queue_recall(node->pull.queue, publisher_id);
}

void pullers_cancel(void *context, uint32_t publisher_id)
{
    struct node *node = context;
    if (node->pull.queue != NULL)
        pull_queue_cancel(node->pull.queue, publisher_id);
}

/* Messages that have expired are opened only to be settled. */
void pullers_proposed(struct node *node, const struct command *command)
{
    struct arena arena = {0};
    struct command_grant grant = {0};
    if (node->world->options.pulls && command->type == COMMAND_GRANT)
        (void)command_grant_decode(command->body, &arena, &grant);
    arena_close(&arena);
    const struct catalog_publisher *known =
        grant.open_count > 0 ? catalog_publisher(node->catalog, grant.publisher_id) : NULL;
    if (known == NULL || !target_is_pulled(known->publisher.options.target) ||
        known->publisher.options.expire_after_seconds != 0)
        return;
    uint32_t name = name_of(&known->publisher.options);
    if (node->pull.polls[name] + node->pull.fetched[name] == 0)
        oracle_violate(node->world, "publisher %u gets a grant that no poll has asked for",
                       grant.publisher_id);
}

/* ---- The node ---- */

bool pullers_settle(struct node *node, uint64_t receipt, bool was_reached, bool *goes_back)
{
    for (uint32_t name = 0; name < PULL_TOKENS; name++) {
        struct pull_request *queued =
            pull_queue_settle(queue_of(node), slice_text(names[name]), receipt,
                              was_reached ? 200 : 0, node_clock_ms(node));
        if (queued == NULL)
            continue;
        *goes_back = queued->goes_back;
        pulled_free(node, container_of(queued, struct pulled, queued));
        return true;
    }
    return false;
}

static void on_timer(struct event *event)
{
    struct node *node = event->owner;
    if (node->pull.wake_ms <= event->due_ms)
        node->pull.wake_ms = 0;
    free(event);
    pull_queue_run(node->pull.queue, node_clock_ms(node));
}

void pullers_turn(struct node *node)
{
    uint64_t next_ms = node->pull.queue == NULL ? 0 : pull_queue_next_ms(node->pull.queue);
    uint64_t now_ms = node->world->timeline.now_ms;
    if (next_ms == 0)
        return;
    uint64_t due_ms = next_ms <= node_clock_ms(node) ? now_ms : node_due_ms(node, next_ms) + 1;
    if (node->pull.wake_ms != 0 && node->pull.wake_ms <= due_ms)
        return;
    struct event *event = memory_new_zeroed(1, sizeof *event);
    event->run = on_timer;
    node->pull.wake_ms = due_ms;
    node_schedule(node, event, due_ms - now_ms);
}

void pullers_crash(struct node *node)
{
    if (node->pull.queue != NULL)
        pull_queue_free(node->pull.queue);
    node->pull = (struct node_pull){0};
}
