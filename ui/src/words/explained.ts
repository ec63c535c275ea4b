/* Why a delivery is where it is, composed of the reason's fields in local time.
 * The API's own sentence is for reasons that this page does not know. */
import type { Delivery, Explanation, Message } from '../api/schema.ts'
import { outcome } from './answer.ts'
import { duration, moment, type Zone } from './duration.ts'
import { count, counted } from './number.ts'
import { host } from './target.ts'

const ordinals = ['', 'first', 'second', 'third', 'fourth', 'fifth', 'sixth', 'seventh', 'eighth', 'ninth']
const plural = new Intl.PluralRules('en', { type: 'ordinal' })
const endings: Partial<Record<Intl.LDMLPluralRule, string>> = { one: 'st', two: 'nd', few: 'rd' }

function nth(number: number): string {
    return ordinals[number] ?? `${count(number)}${endings[plural.select(number)] ?? 'th'}`
}

/** Says how a settled delivery ended. */
export function settled(delivery: Delivery, message: Message): string {
    if (delivery.state !== 'delivered' || delivery.processed_at === null) {
        return `It is ${delivery.state}.`
    }
    if (delivery.history?.at(-1)?.class != null) return 'Delivered. A later replay failed, and was stopped.'
    const from = Date.parse(message.schedule_at ?? message.received_at)
    const took = Date.parse(delivery.processed_at) - from
    const after = delivery.replay === null && took >= 0 ? `, after ${duration(took)}` : ''
    return `Delivered at the ${nth(Math.max(1, delivery.attempts))} attempt${after}.`
}

/** Explains a delivery. */
export function explained(
    why: Explanation,
    delivery: Delivery,
    message: Message,
    now: Date,
    zone: Zone,
): string {
    const { details } = why
    const target = host(delivery.target)
    const at = (time: string | null): string =>
        time === null ? '' : moment(new Date(time), now, zone)
    const next = (): string => {
        if (why.next_attempt_at === null) return ''
        const left = Date.parse(why.next_attempt_at) - now.getTime()
        return left <= 0
            ? ' It is tried now.'
            : left < 100_000
              ? ` The next attempt is due in ${duration(Math.ceil(left / 1000) * 1000)}.`
              : ` The next attempt is due at ${at(why.next_attempt_at)}.`
    }
    const error = details.error ?? details.last_error ?? delivery.last_error
    const said = error == null ? 'it failed' : outcome(error.status, error.class).join(' ').trim()
    const ahead =
        details.ahead === undefined || details.ahead === 0
            ? ''
            : ` ${counted(details.ahead, 'message')} ${details.ahead === 1 ? 'is' : 'are'} before it.`
    switch (why.reason) {
        case 'delivered':
            return settled(delivery, message)
        case 'queued':
            return `It is about to be sent.${ahead}`
        case 'in_flight':
            return `It is on its way to ${target}: the response is still to come.`
        case 'filtered':
            return `It was filtered out${details.clause == null ? '' : `: ${details.clause}`}.`
        case 'waiting_for_order':
        case 'waiting_for_key': {
            const key = details.key === undefined ? '' : ` of key ${details.key}`
            const blocking =
                details.blocking_message === undefined
                    ? 'another message'
                    : `message ${details.blocking_message}`
            return `It waits for ${blocking}${key}, which must be settled first.${ahead}`
        }
        case 'rate_limited':
            return `It waits because the publisher sends no faster than its limit.${ahead}`
        case 'retry_after':
            return `${target} asked to wait.${next()}`
        case 'backing_off':
            return `The last attempt had ${said}.${next()}`
        case 'circuit_open':
            return `${target} ${why.since === null ? 'fails' : `has failed since ${at(why.since)}`}, so the circuit breaker is open. Once a request gets through, this message follows by itself.${ahead}${next()}`
        case 'paused': {
            const who =
                details.paused_by == null
                    ? `${target} paused it itself`
                    : `${details.paused_by === 'anonymous' ? 'Somebody' : details.paused_by} paused the publisher`
            const reason = details.pause_reason == null || details.pause_reason === '' ? '' : `: “${details.pause_reason}”`
            return `${who}${why.since === null ? '' : ` (${at(why.since)})`}${reason}. It goes on when somebody resumes it.`
        }
        case 'absent':
            return `It waits until ${target} fetches it. Waiting does not count as a failed attempt.`
        case 'scheduled':
            return `It is to be sent ${at(message.schedule_at ?? why.next_attempt_at)}.`
        case 'dead':
            return `Given up after ${counted(details.attempts, 'attempt')}: ${said}. It is kept until somebody decides.`
        case 'discarded':
            return message.cancelled === true && delivery.attempts === 0
                ? 'Somebody cancelled it before its time.'
                : 'Somebody discarded it.'
        case 'ambiguous':
            return `It went out, and nobody knows whether it arrived. Ask ${target} for ${message.public_id}.`
        case 'before_from_now':
            return 'The publisher began after this message.'
        default:
            return why.text
    }
}
