#include "breaker.h"

#include "base/memory.h"
#include "src/delivery/common/backoff.h"
#include "storage/model/attempt.h"

#include <stdlib.h>

/* The wait between a failed probe and the next untried message, if the error came from the
 * target itself and not from a gateway. */
enum { UNTRIED_GAP_MS = 50 };

static void copy_error(struct breaker *breaker, const struct attempt *attempt)
{
    size_t length = attempt->response.length;
    if (length > BOUND_RESPONSE_KEPT_OLD)
        length = BOUND_RESPONSE_KEPT_OLD;
    if (length > 0 && breaker->text == NULL)
        breaker->text = memory_new(BOUND_RESPONSE_KEPT_OLD);
    if (length > 0)
        memcpy(breaker->text, attempt->response.data, length);
    breaker->circuit.error = *attempt;
    breaker->circuit.error.response = slice_of(breaker->text, length);
    attempt_drop_headers(&breaker->circuit.error);
}

static void move(struct breaker *breaker, enum circuit_state state, uint64_t now_ms)
{
    breaker->circuit.state = state;
    breaker->circuit.since_ms = now_ms;
    breaker->changed = true;
}

void breaker_init(struct breaker *breaker, const struct circuit *circuit)
{
    *breaker = (struct breaker){.circuit = *circuit, .window = 1};
    copy_error(breaker, &circuit->error);
}

void breaker_release(struct breaker *breaker)
{
    free(breaker->text);
    breaker->text = NULL;
}

uint32_t breaker_window(const struct breaker *breaker, uint32_t most, uint64_t now_ms)
{
    switch (breaker->circuit.state) {
    case CIRCUIT_OPEN:
        return breaker_wake_ms(breaker, now_ms) == 0 ? 1 : 0;
    case CIRCUIT_RAMPING:
        return breaker->window < most ? breaker->window : most;
    case CIRCUIT_CLOSED:
        break;
    }
    return most;
}

uint64_t breaker_wake_ms(const struct breaker *breaker, uint64_t now_ms)
{
    uint64_t at_ms = breaker->circuit.next_probe_ms;
    if (breaker->untried_ms != 0 && breaker->untried_ms < at_ms)
        at_ms = breaker->untried_ms;
    return breaker_is_open(breaker) && at_ms > now_ms ? at_ms : 0;
}

void breaker_succeeded(struct breaker *breaker, uint32_t most, uint32_t others, uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    circuit->failures = 0;
    if (circuit->state == CIRCUIT_OPEN) {
        breaker->window = others + 1;
        circuit->step = 0;
        circuit->next_probe_ms = 0;
        move(breaker, CIRCUIT_RAMPING, now_ms);
    }
    if (circuit->state != CIRCUIT_RAMPING)
        return;
    breaker->window++;
    if (breaker->window >= most) {
        circuit->error = (struct attempt){0};
        move(breaker, CIRCUIT_CLOSED, now_ms);
    }
}

void breaker_answered(struct breaker *breaker, const struct attempt *attempt, uint32_t most,
                      uint32_t others, uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    if (!breaker_is_open(breaker)) {
        breaker_succeeded(breaker, most, others, now_ms);
        return;
    }
    /* The target may reject a whole backlog, so only the first such response is logged. */
    if (circuit->failures == 0 && circuit->error.status == attempt->status)
        return;
    circuit->failures = 0;
    circuit->step = 0;
    circuit->next_probe_ms = now_ms;
    copy_error(breaker, attempt);
    move(breaker, CIRCUIT_OPEN, now_ms);
}

static bool may_cost_message(const struct attempt *error, const struct publisher_options *options)
{
    return options->guarantee == AT_MOST_ONCE && attempt_may_have_arrived(error);
}

/* Returns whether the waits between probes keep growing. They do for a link, if the last attempt
 * got no connection (so no message is to blame), or if each probe may make a message ambiguous. */
static bool backs_off(const struct attempt *error, const struct publisher_options *options)
{
    return options->type == PUBLISHER_LINK || attempt_had_no_connection(error) ||
           may_cost_message(error, options);
}

bool breaker_backs_off(const struct breaker *breaker, const struct publisher_options *options)
{
    return breaker_is_open(breaker) && backs_off(&breaker->circuit.error, options);
}

bool breaker_probes_quickly(const struct breaker *breaker)
{
    return breaker_is_open(breaker) &&
           breaker_wake_ms(breaker, breaker->failed_ms + UNTRIED_GAP_MS) == 0;
}

void breaker_offer(struct breaker *breaker, const struct publisher_options *options,
                   bool has_untried)
{
    const struct attempt *error = &breaker->circuit.error;
    bool answers = error->status != 0 && !attempt_means(error, MEANS_DOWN);
    uint64_t at_ms = breaker->failed_ms + (answers ? UNTRIED_GAP_MS : BREAKER_FIRST_PROBE_MS);
    breaker->untried_ms = has_untried && !backs_off(error, options) ? at_ms : 0;
}

/* Returns the wait until the next planned probe. It can be long for an unreachable target,
 * because connection checks notice its return. */
static uint64_t next_wait_ms(struct circuit *circuit, const struct publisher_options *options,
                             uint64_t random)
{
    const struct attempt *error = &circuit->error;
    uint32_t seconds = options->retry_seconds < options->retry_seconds_max
                           ? options->retry_seconds
                           : options->retry_seconds_max;
    if (backs_off(error, options))
        return backoff_ms(
            attempt_was_unreachable(error) || may_cost_message(error, options) ? seconds : 1,
            options->retry_seconds_max, ++circuit->step, random);
    if (circuit->step < 32 && 1u << circuit->step < seconds)
        return (uint64_t)BREAKER_FIRST_PROBE_MS << circuit->step++;
    return seconds * (1000 - random % 100);
}

void breaker_failed(struct breaker *breaker, const struct publisher_options *options,
                    const struct attempt *attempt, bool probe, uint64_t random, uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    bool was_open = breaker_is_open(breaker);
    circuit->failures++;
    /* The target has responded since the circuit opened, so the outage is counted from now. */
    if (was_open && circuit->failures <= BREAKER_FAILURES)
        move(breaker, CIRCUIT_OPEN, now_ms);
    /* A request that was sent before the circuit opened is not a probe. */
    if (was_open ? !probe : circuit->failures < BREAKER_FAILURES)
        return;
    if (!was_open)
        move(breaker, CIRCUIT_OPEN, now_ms);
    if (!was_open ||
        (attempt_had_no_connection(&circuit->error) && !attempt_had_no_connection(attempt)))
        circuit->step = 0;
    copy_error(breaker, attempt);
    breaker->failed_ms = now_ms;
    breaker->untried_ms = 0;
    /* The failure of an early probe does not move the planned probe, so there is nothing to log. */
    if (now_ms < circuit->next_probe_ms && !backs_off(attempt, options))
        return;
    circuit->next_probe_ms = now_ms + next_wait_ms(circuit, options, random);
    breaker->changed = true;
}

void breaker_held(struct breaker *breaker, uint64_t until_ms)
{
    if (!breaker_is_open(breaker) || breaker->circuit.next_probe_ms >= until_ms)
        return;
    breaker->circuit.next_probe_ms = until_ms;
    breaker->changed = true;
}

void breaker_probe_by(struct breaker *breaker, uint64_t at_ms)
{
    if (!breaker_is_open(breaker) || breaker->circuit.next_probe_ms <= at_ms)
        return;
    breaker->circuit.next_probe_ms = at_ms;
    breaker->changed = true;
}

void breaker_close(struct breaker *breaker, uint64_t now_ms)
{
    if (breaker->circuit.state != CIRCUIT_CLOSED)
        move(breaker, CIRCUIT_CLOSED, now_ms);
    breaker->circuit.failures = 0;
    breaker->circuit.step = 0;
    breaker->circuit.next_probe_ms = 0;
    breaker->circuit.error = (struct attempt){0};
}

bool breaker_take_change(struct breaker *breaker)
{
    bool changed = breaker->changed;
    breaker->changed = false;
    return changed;
}
