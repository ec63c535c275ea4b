/* Commands that control deliveries: circuit breaker, retry, discard, replay. */
#include "attempt.h"
#include "command.h"
#include "idempotency.h"

/* Reads a delivery state. Errors: ERR_VERSION for one of a newer program. */
static int state_take(struct decoder *in, enum delivery_state *ret_state)
{
    uint8_t state = decoder_u8(in);
    if (in->failed)
        return ERR_CORRUPT;
    if (state > DELIVERY_FILTERED)
        return ERR_VERSION;
    *ret_state = (enum delivery_state)state;
    return 0;
}

/* ---- Circuit ---- */

void circuit_encode(struct encoder *out, const struct circuit *circuit)
{
    encoder_u8(out, (uint8_t)circuit->state);
    encoder_u64(out, circuit->since_ms);
    encoder_u32(out, circuit->failures);
    encoder_u32(out, circuit->step);
    encoder_u64(out, circuit->next_probe_ms);
    attempt_encode(out, &circuit->error);
}

int circuit_decode(struct decoder *in, struct circuit *ret_circuit)
{
    struct circuit circuit = {0};
    uint8_t state = decoder_u8(in);
    circuit.since_ms = decoder_u64(in);
    circuit.failures = decoder_u32(in);
    circuit.step = decoder_u32(in);
    circuit.next_probe_ms = decoder_u64(in);
    int rc = attempt_decode(in, &circuit.error);
    if (rc == 0 && state > CIRCUIT_RAMPING)
        rc = ERR_VERSION;
    if (rc != 0)
        return rc;
    circuit.state = (enum circuit_state)state;
    *ret_circuit = circuit;
    return 0;
}

void command_circuit_encode(struct encoder *out, uint64_t time_ms,
                            const struct command_circuit *circuit)
{
    size_t begun = command_begin(out, COMMAND_CIRCUIT, time_ms);
    encoder_u32(out, circuit->publisher_id);
    encoder_u64(out, circuit->throttled_until_ms);
    circuit_encode(out, &circuit->circuit);
    command_end(out, begun);
}

int command_circuit_decode(struct slice body, struct command_circuit *ret)
{
    struct decoder in = decoder_of(body);
    struct command_circuit circuit = {.publisher_id = decoder_u32(&in)};
    circuit.throttled_until_ms = decoder_u64(&in);
    int rc = circuit_decode(&in, &circuit.circuit);
    if (rc == 0)
        rc = decoder_end(&in);
    if (rc == 0)
        *ret = circuit;
    return rc;
}

/* ---- Retry, discard ---- */

void command_decision_encode(struct encoder *out, enum command_type type,
                             uint64_t time_ms,
                             const struct command_decision *decision)
{
    size_t begun = command_begin(out, type, time_ms);
    encoder_u64(out, decision->message_id);
    encoder_u32(out, decision->publisher_id);
    command_end(out, begun);
}

int command_decision_decode(struct slice body, struct command_decision *ret)
{
    struct decoder in = decoder_of(body);
    struct command_decision decision = {.message_id = decoder_u64(&in)};
    decision.publisher_id = decoder_u32(&in);
    int rc = decoder_end(&in);
    if (rc == 0)
        *ret = decision;
    return rc;
}

void command_decision_step_encode(struct encoder *out, enum command_type type,
                                  uint64_t time_ms,
                                  const struct command_decision_step *step)
{
    size_t begun = command_begin(out, type, time_ms);
    encoder_u32(out, step->publisher_id);
    encoder_u8(out, (uint8_t)step->state);
    encoder_u64(out, step->from);
    encoder_u64(out, step->upto);
    encoder_u32(out, step->rows_max);
    command_end(out, begun);
}

int command_decision_step_decode(struct slice body,
                                 struct command_decision_step *ret)
{
    struct decoder in = decoder_of(body);
    struct command_decision_step step = {.publisher_id = decoder_u32(&in)};
    int rc = state_take(&in, &step.state);
    step.from = decoder_u64(&in);
    step.upto = decoder_u64(&in);
    step.rows_max = decoder_u32(&in);
    if (rc == 0)
        rc = decoder_end(&in);
    if (rc == 0)
        *ret = step;
    return rc;
}

/* ---- Replay ---- */

static void edge_encode(struct encoder *out, const struct replay_edge *edge)
{
    encoder_u8(out, edge->timed);
    encoder_u64(out, edge->timed ? edge->ms : edge->id);
}

static struct replay_edge edge_take(struct decoder *in)
{
    uint8_t timed = decoder_u8(in);
    uint64_t value = decoder_u64(in);
    in->failed |= timed > 1;
    return timed == 1 ? (struct replay_edge){.timed = true, .ms = value}
                      : (struct replay_edge){.id = value};
}

void replay_request_encode(struct encoder *out,
                           const struct replay_request *request)
{
    encoder_u8(out, (uint8_t)request->action);
    edge_encode(out, &request->from);
    edge_encode(out, &request->to);
    encoder_u16(out, (uint16_t)request->states);
    encoder_u8(out, (uint8_t)request->failure.class);
    encoder_u16(out, request->failure.status);
    encoder_string(out, request->key);
    encoder_string(out, request->text);
}

int replay_request_take(struct decoder *in, struct replay_request *ret)
{
    struct replay_request request = {0};
    uint8_t action = decoder_u8(in);
    request.from = edge_take(in);
    request.to = edge_take(in);
    request.states = decoder_u16(in);
    uint8_t class = decoder_u8(in);
    request.failure.status = decoder_u16(in);
    request.key = decoder_string(in);
    request.text = decoder_string(in);
    if (in->failed)
        return ERR_CORRUPT;
    if (action > REPLAY_DISCARD || class > ATTEMPT_EXPIRED ||
        request.states >> (DELIVERY_FILTERED + 1) != 0)
        return ERR_VERSION;
    request.action = (enum replay_action)action;
    request.failure.class = (enum attempt_class) class;
    *ret = request;
    return 0;
}

void command_replay_start_encode(struct encoder *out, uint64_t time_ms,
                                 const struct command_replay_start *start)
{
    size_t begun = command_begin(out, COMMAND_REPLAY_START, time_ms);
    if (start->idempotency != NULL) {
        command_flag(out, begun, COMMAND_KEYED);
        idempotency_encode(out, start->idempotency);
    }
    encoder_u32(out, start->publisher_id);
    encoder_u64(out, start->from);
    encoder_u64(out, start->upto);
    encoder_u8(out, start->detailed ? REPLAY_DETAILED : start->any_state);
    encoder_u8(out, (uint8_t)start->wanted);
    encoder_string(out, start->filter);
    if (start->detailed)
        replay_request_encode(out, &start->request);
    command_end(out, begun);
}

int command_replay_start_decode(struct slice body,
                                struct command_replay_start *ret)
{
    struct decoder in = decoder_of(body);
    struct command_replay_start start = {.publisher_id = decoder_u32(&in)};
    start.from = decoder_u64(&in);
    start.upto = decoder_u64(&in);
    uint8_t any_state = decoder_u8(&in);
    int rc = state_take(&in, &start.wanted);
    start.filter = decoder_string(&in);
    start.detailed = any_state == REPLAY_DETAILED;
    if (rc == 0 && start.detailed)
        rc = replay_request_take(&in, &start.request);
    if (rc == 0)
        rc = decoder_end(&in);
    if (rc == 0 && any_state > REPLAY_DETAILED)
        rc = ERR_CORRUPT;
    if (rc != 0)
        return rc;
    start.any_state = any_state == 1;
    *ret = start;
    return 0;
}

/* ---- The feature level ---- */

void command_level_encode(struct encoder *out, uint64_t time_ms,
                          const struct command_level *level)
{
    size_t begun = command_begin(out, COMMAND_LEVEL, time_ms);
    encoder_u32(out, level->level);
    encoder_string(out, level->version);
    command_end(out, begun);
}

int command_level_decode(struct slice body, struct command_level *ret)
{
    struct decoder in = decoder_of(body);
    struct command_level level = {.level = decoder_u32(&in)};
    level.version = decoder_string(&in);
    int rc = decoder_end(&in);
    if (rc == 0)
        *ret = level;
    return rc;
}

/* ---- Recovery ---- */

void command_recovery_forget_encode(
    struct encoder *out, uint64_t time_ms,
    const struct command_recovery_forget *forget)
{
    size_t begun = command_begin(out, COMMAND_RECOVERY_FORGET, time_ms);
    encoder_u32(out, forget->count);
    encoder_bytes(out,
                  slice_of(forget->keys, forget->count * sizeof *forget->keys));
    command_end(out, begun);
}

int command_recovery_forget_decode(struct slice body,
                                   struct command_recovery_forget *ret)
{
    struct decoder in = decoder_of(body);
    uint32_t count = decoder_u32(&in);
    if (count > RECOVERY_FORGET_MAX)
        return ERR_CORRUPT;
    struct slice keys = decoder_bytes(&in, count * sizeof *ret->keys);
    int rc = decoder_end(&in);
    if (rc == 0)
        *ret = (struct command_recovery_forget){
            .count = count, .keys = (const void *)keys.data};
    return rc;
}
