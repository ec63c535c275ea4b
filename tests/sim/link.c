/* Does the work of src/targets/link_target.c, without I/O. */
#include "link_internal.h"

#include "base/memory.h"
#include "faults.h"
#include "members.h"
#include "trace.h"

#include <stdlib.h>

enum { TIMEOUT_MS = 1000, LATE_MS_MOST = 4000, POISON = 17 };

/* A request or its answer, on the line. */
struct packet {
    struct event event;
    struct link *link;
    struct request *request;
    struct attempt attempt;
    struct link_answer answer;
};

static struct packet *packet_new(struct link *link, struct request *request,
                                 void (*run)(struct event *event))
{
    struct packet *packet = memory_new_zeroed(1, sizeof *packet);
    *packet = (struct packet){.event.run = run, .link = link, .request = request};
    return packet;
}

/* The first two have a topic of the centre to themselves. The others share their site's topic, as a
 * publisher that is made again does. */
bool link_is_publisher(const struct world *world, uint32_t id)
{
    return world->options.link != NULL && (id == 2 || id == 3 || id == 4 || id == 6);
}

bool link_has_lost(const struct world *centre)
{
    return centre->options.link != NULL && centre->options.link->has_lost;
}

const char *link_topic_of(uint32_t publisher_id)
{
    return publisher_id <= 3 ? "t1" : "t2";
}

/* ---- At the site: answers ---- */

static struct track *track_of(struct link *link, const struct delivery_send *send)
{
    return &link->site.ledger->tracks[send->publisher_id][send->shared->position];
}

static void check_stored(struct link *link, const struct request *request,
                         const struct delivery_send *send)
{
    uint64_t position = send->shared->position;
    if ((link->stored[send->publisher_id][position] >> send->replay_id & 1) == 0)
        oracle_violate(&link->site, "link %u: position %lu is acknowledged, and not stored",
                       send->publisher_id, (unsigned long)position);
    track_of(link, send)->reached++;
    link->sent_index[send->publisher_id][position] = request->index;
}

static void report(struct link *link, struct request *request, struct target_result result)
{
    static const struct attempt refusal = {.class = ATTEMPT_HTTP_4XX, .status = 422};
    struct node *node = request->sender;
    bool is_ok = result.end == TARGET_ATTEMPTED && result.attempt->class == ATTEMPT_OK;
    uint32_t taken = 0;
    request->ended = true;
    node->requests--;
    result.epoch = request->sends[0].epoch;
    result.publisher_id = request->sends[0].publisher_id;
    for (uint32_t i = 0; i < request->count; i++)
        taken += !(is_ok && request->refused[i]);
    for (uint32_t i = 0; i < request->count; i++) {
        if (is_ok && request->refused[i])
            continue;
        if (is_ok && request->has_lines)
            check_stored(link, request, &request->sends[i]);
        result.token = request->sends[i].token;
        result.rest = --taken;
        leadership_report(node->leadership, &result, node_wall_ms(node));
        result.follows = true;
    }
    result.follows = false;
    result.attempt = &refusal;
    result.fault = FAULT_OF_MESSAGE;
    for (uint32_t i = 0; is_ok && i < request->count; i++) {
        result.token = request->sends[i].token;
        if (request->refused[i])
            leadership_report(node->leadership, &result, node_wall_ms(node));
    }
}

static void on_answer(struct event *event)
{
    struct packet packet = *(struct packet *)event;
    struct request *request = packet.request;
    bool is_ok = packet.attempt.class == ATTEMPT_OK;
    free(event);
    if (request->ended)
        return;
    /* For the log such a request was never sent. */
    bool is_current = request->sends[0].epoch == request->sender->epoch &&
                      request->sender->leading_term == packet.link->site.oracle.elected_term;
    for (uint32_t i = 0; packet.answer.behind && is_current && i < request->count; i++) {
        track_of(packet.link, &request->sends[i])->undecided = request->was_undecided[i];
        track_of(packet.link, &request->sends[i])->doubtful = request->was_doubtful[i];
    }
    request->is_denied = !is_ok && !attempt_may_have_arrived(&packet.attempt);
    packet.attempt.started_ms = request->started_ms;
    report(packet.link, request,
           (struct target_result){.end = packet.answer.behind ? TARGET_NOT_SENT : TARGET_ATTEMPTED,
                                  .attempt = &packet.attempt,
                                  .fault = is_ok ? FAULT_UNKNOWN : FAULT_OF_TARGET,
                                  .link = is_ok || packet.answer.behind ? &packet.answer : NULL});
}

/* ---- At the centre ---- */

static void answer(struct world *centre, uint32_t number, uint16_t status, struct link_answer told)
{
    struct link *link = centre->options.link;
    struct request *request = link->requests[number - 1];
    struct dice *dice = &link->centre.dice;
    struct node *sender = request->sender;
    if (!sender->up || sender->boot != request->boot ||
        (!link->centre.quiet && dice_chance(dice, 100)))
        return;
    struct packet *packet = packet_new(link, request, on_answer);
    packet->answer = told;
    packet->attempt = (struct attempt){.status = status,
                                       .class = status == 200  ? ATTEMPT_OK
                                                : status < 500 ? ATTEMPT_HTTP_4XX
                                                               : ATTEMPT_HTTP_5XX};
    node_schedule(sender, &packet->event, dice_between(dice, 2, 30));
}

static void on_arrival(struct event *event)
{
    const struct request *request = ((struct packet *)event)->request;
    struct node *node = event->owner;
    struct link_line lines[CHUNK_MAX];
    struct link_line line;
    struct slice body = encoder_slice(&request->body);
    struct link_arrival arrival = {.lines = lines,
                                   .topic = slice_text(link_topic_of(request->head.publisher_id)),
                                   .site = slice_text("site")};
    free(event);
    int rc = link_head_next(&body, &arrival.head);
    for (uint32_t i = 0; rc == 0 && (rc = link_line_next(&body, &line)) == 0; i++)
        if (!request->refused[i])
            lines[arrival.count++] = line;
    if (rc != ERR_END)
        oracle_violate(node->world, "a request of a link cannot be read");
    else
        link_centre_take(node, &arrival);
}

static void on_line_end(struct event *event)
{
    struct packet *packet = (struct packet *)event;
    struct world *centre = &packet->link->centre;
    struct node *node = link_centre_leader(centre);
    if (node == NULL) {
        answer(centre, packet->request->number, 502, (struct link_answer){0});
        free(event);
        return;
    }
    event->run = on_arrival;
    node_schedule(node, event, 0);
}

static void check_line(struct link *link, const struct request *request,
                       const struct delivery_send *send, bool is_marked)
{
    uint32_t id = send->publisher_id;
    uint64_t position = send->shared->position;
    uint64_t *stored = &link->stored[id][position];
    bool is_late = !request->head.again && position <= link->last[id];
    trace(&link->site, TRACE_TAKEN, id, position, ++track_of(link, send)->taken, is_marked);
    /* "A centre stores a duplicate without a flag" in docs/known-issues.md: the centre has refused one
     * copy of a request and stored the other, and the user then retries the message. */
    const struct request *last = link->stored_by[id][position];
    bool is_excused =
        last != NULL && last->is_denied && request->head.again && send->replay_id == 0;
    link->stored_by[id][position] = request;
    /* One that was never stored need not be marked: a site that was set back sends such ones. */
    if ((*stored != 0 || is_late) && !((is_marked || is_excused || *stored == 0) &&
                                       (request->head.again || request->head.rewinds)))
        oracle_violate(&link->site, "link %u: position %lu is stored %s%s", id,
                       (unsigned long)position, *stored != 0 ? "once more" : "after a later one",
                       is_marked ? "" : ", unmarked");
    link->site.result->totals.linked++;
    link->site.result->totals.duplicates += *stored != 0;
    *stored |= UINT64_C(1) << send->replay_id;
    if (!request->head.again && !is_late)
        link->last[id] = position;
}

static void on_stored(struct world *centre, const struct command *command)
{
    struct link *link = centre->options.link;
    struct link_mark mark;
    struct message message = {0};
    struct provenance provenance;
    struct slice records;
    uint32_t count;
    if (link_mark_decode(command->link, &mark) != 0 ||
        command_messages_decode(command->body, &count, &records) != 0)
        abort(); /* The store has decoded both. */
    const struct request *request = link->requests[mark.beat_seconds - 1];
    encoder_u32(&link->taken, request->number);
    for (uint32_t i = 0; message_next(&records, &message) == 0; i++) {
        if (!message_provenance(&message, &provenance))
            provenance.id = 0;
        while (i < request->count && request->sends[i].shared->message.id != provenance.id)
            i++;
        if (i == request->count ||
            !slice_equal(message.payload, request->sends[i].shared->message.payload)) {
            oracle_violate(centre, "the centre stores what its request has not in that place");
            return;
        }
        check_line(link, request, &request->sends[i], provenance.maybe_duplicate);
    }
}

/* ---- At the site: requests ---- */

void link_carry(struct link *link, struct request *request, uint64_t ms)
{
    struct timeline *timeline = &link->centre.timeline;
    timeline_add(timeline, &packet_new(link, request, on_line_end)->event, timeline->now_ms + ms);
}

static void put_on_line(struct link *link, struct request *request)
{
    struct dice *dice = &link->site.dice;
    bool is_rough = !link->site.quiet;
    unsigned copies = !is_rough ? 1 : dice_chance(dice, 40) ? 0 : dice_chance(dice, 150) ? 2 : 1;
    while (copies-- > 0) {
        uint64_t most_ms = is_rough && dice_chance(dice, 100) ? LATE_MS_MOST : 30;
        link_carry(link, request, dice_between(dice, 2, most_ms));
    }
}

static void on_sending(struct event *event)
{
    static const struct attempt none = {.class = ATTEMPT_CONNECT};
    struct packet *packet = (struct packet *)event;
    struct link *link = packet->link;
    struct request *request = packet->request;
    struct node *node = request->sender;
    bool goes = node->leading_term >= link->site.oracle.elected_term || !node_overslept(node);
    for (uint32_t i = 0; goes && i < request->count; i++)
        goes = leadership_admit(node->leadership, request->sends[i].epoch,
                                request->sends[i].publisher_id, request->sends[i].token,
                                node_wall_ms(node));
    if (!goes) {
        report(link, request, (struct target_result){.end = TARGET_NOT_SENT, .attempt = &none});
        free(event);
        return;
    }
    if (request->has_lines) {
        oracle_begins(node, request->sends, request->index);
        oracle_batch(&link->site, request->sends, request->count);
    }
    for (uint32_t i = 0; request->has_lines && i < request->count; i++) {
        const struct delivery_send *send = &request->sends[i];
        request->was_undecided[i] = track_of(link, send)->undecided;
        request->was_doubtful[i] = track_of(link, send)->doubtful;
        request->refused[i] =
            !link->site.quiet && (send->shared->position * 7 + send->publisher_id) % POISON == 0;
        oracle_sends(node, send);
    }
    put_on_line(link, request);
    packet->attempt.class = ATTEMPT_TIMEOUT;
    event->run = on_answer;
    node_schedule(node, event, TIMEOUT_MS);
}

static struct request *request_new(struct node *node, const struct delivery_send *send)
{
    struct link *link = node->world->options.link;
    struct request *request = memory_new_zeroed(1, sizeof *request);
    link->requests = memory_grow(link->requests, &link->capacity, link->count, sizeof(void *));
    *request = (struct request){.number = (uint32_t)link->count + 1,
                                .sender = node,
                                .boot = node->boot,
                                .index = catalog_applied_index(node->catalog),
                                .started_ms = node_wall_ms(node)};
    link->requests[link->count++] = request;
    if (send->check)
        return request;
    request->head = *send->link;
    request->head.id_space = id_space_of(&catalog_identity(node->catalog)->id_spaces, UINT64_MAX);
    request->head.beat_seconds = request->number;
    request->has_lines = !send->beat;
    link_head_encode(&request->body, &request->head);
    return request;
}

void link_send(struct node *node, const struct delivery_send *send)
{
    struct link *link = node->world->options.link;
    struct encoder scratch = {0};
    if (!send->follows)
        link->filling = request_new(node, send);
    struct request *request = link->filling;
    const struct link_line line = {.position = send->shared->position,
                                   .replay_id = send->replay_id,
                                   .doubt = send->doubt,
                                   .message = send->shared->message};
    const struct link_sender sender = {
        request->head.id_space,
        request->head.id_space,
        send->topic,
        catalog_origins_from(node->catalog),
        request->head.has_met,
        id_is_hashed(&catalog_identity(node->catalog)->id_spaces, line.message.id),
        request->number % 2 == 0};
    oracle_dispatches(node, send->publisher_id);
    request->sends[request->count++] = *send;
    shared_message_ref(send->shared);
    if (request->has_lines)
        link_line_encode(&request->body, &line, &sender, &scratch);
    encoder_close(&scratch);
    if (send->rest > 0)
        return;
    node->requests++;
    node_schedule(node, &packet_new(link, request, on_sending)->event,
                  dice_below(&node->world->dice, 4));
}

/* ---- The run ---- */

/* Nothing crosses the line in less than two milliseconds. */
void link_run_both(struct link *link, uint64_t ms)
{
    for (; ms > 0 && !world_is_red(&link->site); ms--) {
        world_run_until(&link->site, link->site.timeline.now_ms + 1);
        world_run_until(&link->centre, link->centre.timeline.now_ms + 1);
    }
}

void link_settle_both(struct link *link)
{
    enum { STEP_MS = 250, SETTLE_MS = 120000 };
    char text[200] = "";
    for (uint64_t ms = 0;
         !world_is_red(&link->site) && !(oracle_is_settled(&link->site, text, sizeof text) &&
                                         oracle_is_settled(&link->centre, text, sizeof text));
         ms += STEP_MS) {
        if (ms >= SETTLE_MS)
            oracle_gave_up(&link->site, text);
        link_run_both(link, STEP_MS);
    }
}

void link_run(const struct sim_options *options, struct sim_result *ret)
{
    struct link *link = memory_new_zeroed(1, sizeof *link);
    struct world *worlds[] = {&link->site, &link->centre};
    struct sim_options own = *options;
    *ret = (struct sim_result){.hash = 1};
    own.link = link;
    world_open(&link->site, &own, ret);
    own.seed = ~options->seed;
    own.is_centre = true;
    own.answered = answer;
    own.stored = on_stored;
    world_open(&link->centre, &own, ret);
    clients_start(&link->site);
    for (unsigned i = 0; i < 2; i++) {
        faults_start(worlds[i]);
        members_start(worlds[i]);
    }
    link_run_both(link, dice_between(&link->site.dice, 8000, 20000));
    for (unsigned i = 0; i < 2 && !world_is_red(worlds[i]); i++)
        world_heal(worlds[i]);
    link_settle_both(link);
    if (!world_is_red(&link->centre))
        oracle_end(&link->centre);
    if (!world_is_red(&link->site))
        link_lose(link);
    if (!world_is_red(&link->site))
        oracle_end(&link->site);
    world_close(&link->site);
    world_close(&link->centre);
    for (size_t r = 0; r < link->count; r++) {
        for (uint32_t i = 0; i < link->requests[r]->count; i++)
            shared_message_unref(link->requests[r]->sends[i].shared);
        encoder_close(&link->requests[r]->body);
        free(link->requests[r]);
    }
    encoder_close(&link->taken);
    free(link->requests);
    free(link);
}
