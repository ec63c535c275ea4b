#include "breaker.h"

#include "backoff.h"
#include "base/memory.h"
#include "storage/model/attempt.h"

#include <stdlib.h>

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

uint32_t breaker_window(const struct breaker *breaker, const struct breaker_options *options,
                        uint64_t now_ms)
{
    switch (breaker->circuit.state) {
    case CIRCUIT_OPEN:
        return breaker->circuit.next_probe_ms <= now_ms ? 1 : 0;
    case CIRCUIT_RAMPING:
        return breaker->window < options->max_in_flight ? breaker->window : options->max_in_flight;
    case CIRCUIT_CLOSED:
        break;
    }
    return options->max_in_flight;
}

uint64_t breaker_wake_ms(const struct breaker *breaker, uint64_t now_ms)
{
    return breaker_is_open(breaker) && breaker->circuit.next_probe_ms > now_ms
               ? breaker->circuit.next_probe_ms
               : 0;
}

void breaker_succeeded(struct breaker *breaker, const struct breaker_options *options,
                       uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    circuit->failures = 0;
    if (circuit->state == CIRCUIT_OPEN) {
        breaker->window = 1;
        circuit->step = 0;
        circuit->next_probe_ms = 0;
        move(breaker, CIRCUIT_RAMPING, now_ms);
    }
    if (circuit->state != CIRCUIT_RAMPING)
        return;
    breaker->window++;
    if (breaker->window >= options->max_in_flight) {
        circuit->error = (struct attempt){0};
        move(breaker, CIRCUIT_CLOSED, now_ms);
    }
}

/* Probes keep the intervals of retries where connection checks find the target sooner, and where
 * each of them may leave a message ambiguous. */
static void plan_probe(struct breaker *breaker, const struct breaker_options *options,
                       uint64_t random, uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    bool is_rare = attempt_was_unreachable(&circuit->error) ||
                   (options->at_most_once && attempt_may_have_arrived(&circuit->error));
    uint64_t wait_ms = backoff_ms(is_rare ? options->retry_seconds : 1, options->retry_seconds_max,
                                  ++circuit->step, random);
    uint64_t lasted_ms = now_ms > circuit->since_ms ? now_ms - circuit->since_ms : 0;
    if (!is_rare && wait_ms > lasted_ms + BREAKER_FIRST_PROBE_MS)
        wait_ms = lasted_ms + BREAKER_FIRST_PROBE_MS;
    circuit->next_probe_ms = now_ms + wait_ms;
    breaker->changed = true;
}

void breaker_count(struct breaker *breaker)
{
    breaker->circuit.failures++;
}

void breaker_failed(struct breaker *breaker, const struct breaker_options *options,
                    const struct attempt *attempt, bool probe, uint64_t random, uint64_t now_ms)
{
    struct circuit *circuit = &breaker->circuit;
    bool was_open = breaker_is_open(breaker);
    circuit->failures++;
    /* Requests that were sent before it opened are no probes. */
    if (was_open ? !probe : circuit->failures < BREAKER_FAILURES)
        return;
    if (!was_open)
        move(breaker, CIRCUIT_OPEN, now_ms);
    if (!was_open ||
        (attempt_had_no_connection(&circuit->error) && !attempt_had_no_connection(attempt)))
        circuit->step = 0;
    copy_error(breaker, attempt);
    plan_probe(breaker, options, random, now_ms);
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
    /* It takes the place of the planned one: if it fails, the next one waits as long as that would
     * have. */
    if (breaker->circuit.step > 0)
        breaker->circuit.step--;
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
