/* A centre with all its faults, and sites that are copied and set back while they run, get new tokens,
 * and make their links again. A site is a plain struct, so that an assignment is a snapshot of its
 * disk and memory. Its lines are the program's own. What must hold:
 *
 *   - two messages never share an origin id, and one message never has two;
 *   - a message counts as delivered only if the centre has stored it;
 *   - what a site brings again under one name, by whichever link, is skipped or marked;
 *   - nothing is marked for a site that has had one link and one name, and was never set back,
 *     whatever its copies do under other names. */
#include "link.h"

#include "base/memory.h"
#include "faults.h"
#include "members.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SITES_MAX = 4,
    ROUTES = 2,
    SALES_MAX = 150, /* Of all sites; the ledger must have room for their repetitions. */
    CHANGES_MAX = 12,
    LINES_MAX = 4,
    ID_SPACE = 77,
    TIMEOUT_MS = 600,
    LATE_MS_MOST = 3000,
};

struct sale {
    uint64_t published_ms;
    char payload[8];
    uint64_t origin_space; /* 0: it is not stored yet. */
    uint64_t id;
    uint32_t brought_by; /* A bit for each name of a token. */
};

struct route {
    uint32_t publisher_id; /* 0: there is none. */
    uint32_t delivered;
    uint32_t sent; /* Those up to here are in doubt. */
    uint64_t acknowledged;
    bool rewinds;
    uint32_t request; /* The one that it waits for; 0: none. */
    uint64_t wake_ms;
};

struct disk_and_memory {
    uint32_t sales[SALES_MAX]; /* By position, from 1. */
    uint32_t count;
    uint32_t publishers;
    struct route routes[ROUTES];
    uint64_t clock_ms;
};

struct site {
    struct disk_and_memory now;
    struct disk_and_memory snapshot;
    uint32_t owner; /* Copies that share a token are one site for the centre. */
};

struct request {
    uint32_t site;
    uint32_t token;
    uint32_t first; /* The position of its first line. */
    uint32_t count;
    uint32_t sales[LINES_MAX];
    struct encoder body;
};

struct copies {
    struct world centre;
    struct dice dice;
    bool clocks_stand; /* Otherwise all payloads are equal. */
    struct site sites[SITES_MAX];
    uint32_t site_count;
    uint32_t tokens[SITES_MAX]; /* By owner. Earlier ones are revoked. */
    uint32_t disturbed;         /* A bit for each token whose site has a reason for marks. */
    struct sale sales[SALES_MAX];
    uint32_t sale_count;
    uint32_t changes;
    struct request *requests;
    size_t request_count;
    size_t request_capacity;
};

struct packet {
    struct event event;
    struct copies *copies;
    uint32_t number;
};

/* ---- The centre ---- */

static void check_sale(struct copies *copies, const struct request *request, struct sale *sale,
                       const struct provenance *from)
{
    uint32_t site = 1u << request->token;
    for (const struct sale *other = copies->sales; other < copies->sales + copies->sale_count;
         other++)
        if (other != sale && other->origin_space == from->id_space && other->id == from->id)
            oracle_violate(&copies->centre, "two messages with id %lu share an origin id",
                           (unsigned long)from->id);
    if (sale->origin_space != 0 && sale->origin_space != from->id_space)
        oracle_violate(&copies->centre, "message %lu has two origin ids", (unsigned long)from->id);
    if ((sale->brought_by & site) != 0 && !from->maybe_duplicate)
        oracle_violate(&copies->centre, "site %u: message %lu is stored once more, unmarked",
                       request->site, (unsigned long)from->id);
    if ((copies->disturbed & site) == 0 && from->maybe_duplicate)
        oracle_violate(&copies->centre, "site %u: message %lu is marked without a reason",
                       request->site, (unsigned long)from->id);
    copies->centre.result->totals.linked++;
    copies->centre.result->totals.duplicates += (sale->brought_by & site) != 0;
    sale->origin_space = from->id_space;
    sale->id = from->id;
    sale->brought_by |= site;
}

static void on_stored(struct world *centre, const struct command *command)
{
    struct copies *copies = container_of(centre, struct copies, centre);
    struct link_mark mark;
    struct message message = {0};
    struct provenance from;
    struct slice records;
    uint32_t count;
    if (link_mark_decode(command->link, &mark) != 0 ||
        command_messages_decode(command->body, &count, &records) != 0)
        abort(); /* The store has decoded both. */
    const struct request *request = &copies->requests[mark.beat_seconds - 1];
    while (message_next(&records, &message) == 0 && message_provenance(&message, &from))
        check_sale(copies, request, &copies->sales[request->sales[from.id - request->first]],
                   &from);
}

static void take_answer(struct copies *copies, struct route *route, const struct request *request,
                        uint16_t status, struct link_answer answer)
{
    route->request = 0;
    route->wake_ms = copies->centre.timeline.now_ms + dice_between(&copies->dice, 2, 60);
    route->rewinds |= answer.behind;
    if (status != 200 || request->count == 0)
        return;
    for (uint32_t i = 0; i < request->count; i++)
        if (copies->sales[request->sales[i]].origin_space == 0)
            oracle_violate(&copies->centre, "site %u: message %u is acknowledged, and not stored",
                           request->site, request->first + i);
    route->acknowledged = route->delivered = request->first + request->count - 1;
    route->rewinds &= route->acknowledged < answer.reached;
}

static void on_answer(struct world *centre, uint32_t number, uint16_t status,
                      struct link_answer answer)
{
    struct copies *copies = container_of(centre, struct copies, centre);
    const struct request *request = &copies->requests[number - 1];
    struct route *routes = copies->sites[request->site].now.routes;
    for (unsigned i = 0; i < ROUTES; i++)
        if (routes[i].request == number && (centre->quiet || !dice_chance(&copies->dice, 100)))
            take_answer(copies, &routes[i], request, status, answer);
}

static void on_arrival(struct event *event)
{
    struct packet packet = *(struct packet *)event;
    struct node *node = event->owner;
    const struct request *request = &packet.copies->requests[packet.number - 1];
    uint32_t owner = packet.copies->sites[request->site].owner;
    struct link_line lines[LINES_MAX];
    struct slice body = encoder_slice(&request->body);
    char name[32];
    snprintf(name, sizeof name, "%u-%u", owner, request->token);
    struct link_arrival arrival = {
        .lines = lines, .topic = slice_text("t1"), .site = slice_text(name)};
    free(event);
    if (link_head_next(&body, &arrival.head) != 0)
        abort();
    while (arrival.count < LINES_MAX && link_line_next(&body, &lines[arrival.count]) == 0)
        arrival.count++;
    if (request->token == packet.copies->tokens[owner])
        link_centre_take(node, &arrival);
}

static void on_line_end(struct event *event)
{
    struct node *node = link_centre_leader(&((struct packet *)event)->copies->centre);
    event->run = on_arrival;
    if (node != NULL)
        node_schedule(node, event, 0);
    else
        free(event);
}

/* ---- The sites ---- */

static void put_on_line(struct copies *copies, uint32_t number)
{
    struct dice *dice = &copies->dice;
    struct timeline *timeline = &copies->centre.timeline;
    bool is_rough = !copies->centre.quiet;
    unsigned times = !is_rough ? 1 : dice_chance(dice, 40) ? 0 : dice_chance(dice, 150) ? 2 : 1;
    while (times-- > 0) {
        struct packet *packet = memory_new(sizeof *packet);
        uint64_t most_ms = is_rough && dice_chance(dice, 100) ? LATE_MS_MOST : 30;
        *packet = (struct packet){.event.run = on_line_end, .copies = copies, .number = number};
        timeline_add(timeline, &packet->event, timeline->now_ms + dice_between(dice, 2, most_ms));
    }
}

static void send_request(struct copies *copies, uint32_t site, struct route *route)
{
    const struct disk_and_memory *now = &copies->sites[site].now;
    const struct link_sender sender = {ID_SPACE,
                                       ID_SPACE,
                                       slice_text("s"),
                                       0,
                                       copies->request_count % 2 == 0,
                                       copies->centre.options.seed % 4 != 0,
                                       copies->request_count % 3 != 0};
    uint32_t most = (uint32_t)dice_between(&copies->dice, 1, LINES_MAX);
    uint32_t left = now->count - route->delivered;
    struct encoder scratch = {0};
    struct request request = {.site = site,
                              .token = copies->tokens[copies->sites[site].owner],
                              .first = route->delivered + 1,
                              .count = left < most ? left : most};
    route->request = (uint32_t)copies->request_count + 1;
    route->wake_ms = copies->centre.timeline.now_ms + TIMEOUT_MS;
    link_head_encode(&request.body, &(struct link_head){.idle = left == 0,
                                                        .rewinds = route->rewinds,
                                                        .continues = route->delivered != 0,
                                                        .id_space = ID_SPACE,
                                                        .topic_id = 1,
                                                        .publisher_id = route->publisher_id,
                                                        .beat_seconds = route->request,
                                                        .next = request.first,
                                                        .acknowledged = route->acknowledged});
    for (uint32_t i = 0, position = request.first; i < request.count; i++, position++) {
        const struct sale *sale = &copies->sales[request.sales[i] = now->sales[position - 1]];
        const struct link_line line = {.position = position,
                                       .doubt = position <= route->sent,
                                       .message = {.id = position,
                                                   .received_ms = sale->published_ms,
                                                   .payload = slice_text(sale->payload)}};
        link_line_encode(&request.body, &line, &sender, &scratch);
        route->sent = position > route->sent ? position : route->sent;
    }
    encoder_close(&scratch);
    copies->requests = memory_grow(copies->requests, &copies->request_capacity,
                                   copies->request_count, sizeof request);
    copies->requests[copies->request_count++] = request;
    put_on_line(copies, route->request);
}

static void sell(struct copies *copies, struct disk_and_memory *now)
{
    struct sale *sale = &copies->sales[copies->sale_count];
    if (!copies->clocks_stand)
        now->clock_ms = WALL_MS + copies->centre.timeline.now_ms;
    sale->published_ms = now->clock_ms;
    now->sales[now->count++] = copies->sale_count++;
    snprintf(sale->payload, sizeof sale->payload, "%hu",
             (uint16_t)(copies->clocks_stand ? copies->sale_count : 1));
}

/* The sites are restarted with it, and so forget what was acknowledged. */
static void give_token(struct copies *copies, uint32_t owner)
{
    copies->tokens[owner] = copies->changes;
    for (struct site *site = copies->sites; site < copies->sites + copies->site_count; site++)
        for (unsigned i = 0; site->owner == owner && i < ROUTES; i++) {
            site->now.routes[i].acknowledged = site->snapshot.routes[i].acknowledged = 0;
            site->now.routes[i].request = site->snapshot.routes[i].request = 0;
        }
}

static const struct disk_and_memory image = {
    .publishers = 1, .routes[0].publisher_id = 1, .clock_ms = WALL_MS};

static void change(struct copies *copies, struct site *site)
{
    struct dice *dice = &copies->dice;
    struct route *route = &site->now.routes[dice_below(dice, ROUTES)];
    uint64_t choice = dice_below(dice, 100);
    copies->changes++;
    if (choice < 20) {
        site->snapshot = site->now;
        return;
    }
    if (choice < 45) {
        site->now = site->snapshot;
    } else if (choice < 55 && copies->site_count < SITES_MAX) {
        copies->sites[copies->site_count] = (struct site){image, image, copies->site_count};
        give_token(copies, copies->site_count++);
        return;
    } else if (choice < 70 && copies->site_count < SITES_MAX) {
        copies->sites[copies->site_count] = *site;
        site = &copies->sites[copies->site_count++];
        if (dice_chance(dice, 500)) {
            site->owner = copies->site_count - 1;
            give_token(copies, site->owner);
        }
    } else if (choice < 80) {
        give_token(copies, site->owner);
    } else {
        *route = (struct route){.publisher_id = ++site->now.publishers};
    }
    copies->disturbed |= 1u << copies->tokens[site->owner];
}

/* Returns whether a message waits. */
static bool step(struct copies *copies)
{
    struct dice *dice = &copies->dice;
    struct world *centre = &copies->centre;
    struct site *chosen = &copies->sites[dice_below(dice, copies->site_count)];
    bool waits = false;
    if (!centre->quiet && copies->sale_count < SALES_MAX && dice_chance(dice, 12))
        sell(copies, &chosen->now);
    if (!centre->quiet && copies->changes < CHANGES_MAX && dice_below(dice, 800) == 0)
        change(copies, chosen);
    for (uint32_t site = 0; site < copies->site_count; site++) {
        struct disk_and_memory *now = &copies->sites[site].now;
        for (struct route *route = now->routes; route < now->routes + ROUTES; route++) {
            bool has_work = route->publisher_id != 0 && route->delivered < now->count;
            waits |= has_work;
            if (route->publisher_id != 0 && route->wake_ms <= centre->timeline.now_ms &&
                (has_work || (!centre->quiet && dice_chance(dice, 2))))
                send_request(copies, site, route);
        }
    }
    world_run_until(centre, centre->timeline.now_ms + 1);
    return waits;
}

void link_copies_run(const struct sim_options *options, struct sim_result *ret)
{
    enum { RUN_MS = 10000, SETTLE_MS = 120000 };
    struct copies *copies = memory_new_zeroed(1, sizeof *copies);
    struct world *centre = &copies->centre;
    struct sim_options own = *options;
    *ret = (struct sim_result){.hash = 1};
    own.is_centre = true;
    own.answered = on_answer;
    own.stored = on_stored;
    copies->dice.state = ~options->seed;
    copies->clocks_stand = options->seed % 3 == 0;
    copies->site_count = 1;
    copies->sites[0] = (struct site){image, image, 0};
    world_open(centre, &own, ret);
    faults_start(centre);
    members_start(centre);
    for (unsigned ms = 0; ms < RUN_MS && !world_is_red(centre); ms++)
        (void)step(copies);
    if (!world_is_red(centre))
        world_heal(centre);
    for (unsigned ms = 0; !world_is_red(centre) && step(copies); ms++)
        if (ms == SETTLE_MS)
            oracle_gave_up(centre, "a site still has messages");
    if (!world_is_red(centre))
        world_settle(centre);
    if (!world_is_red(centre))
        oracle_end(centre);
    world_close(centre);
    for (size_t i = 0; i < copies->request_count; i++)
        encoder_close(&copies->requests[i].body);
    free(copies->requests);
    free(copies);
}
