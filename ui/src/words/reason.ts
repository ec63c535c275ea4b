/* Why a publisher's messages wait, in words that name the cause, since when it
 * has been so, and what comes next. */
import type { Publisher } from '../api/schema.ts'
import { behaviour } from './answer.ts'
import { age, duration, moment, type Zone } from './duration.ts'
import { counted, rate } from './number.ts'

export type Mark =
    | 'disc'
    | 'triangle'
    | 'half'
    | 'clock'
    | 'bars'
    | 'ring'
    | 'dotted'
    | 'square'
    | 'diamond'
    | 'dash'
export type Tone = 'good' | 'hold' | 'bad' | 'doubt' | 'soft'

export interface Standing {
    mark: Mark
    tone: Tone
    word: string
    /** One or two sentences; empty when there is nothing to say. */
    why: string
    /** When it is tried again, for a column of its own. */
    next: string
    /** Messages wait and somebody should know. */
    held: boolean
}

/** Messages that wait for longer than this are late. */
export const lateMs = 60_000

function until(text: string | null, now: Date, zone: Zone): string {
    if (text === null) return ''
    const at = new Date(text)
    const left = at.getTime() - now.getTime()
    if (left <= 0) return 'now'
    return left < 100_000 ? `in ${duration(Math.ceil(left / 1000) * 1000)}` : `at ${moment(at, now, zone, 'minutes')}`
}

function lastDelivered(publisher: Publisher, now: Date, zone: Zone): string {
    return publisher.last_delivered_at === null
        ? 'Nothing has got through yet.'
        : `Nothing has got through since ${moment(new Date(publisher.last_delivered_at), now, zone)}.`
}

function slow(publisher: Publisher): string {
    const sent = publisher.rate_per_second ?? 0
    const comes = publisher.published_per_second ?? 0
    const flow = `${rate(sent)}/s leave, ${rate(comes)}/s come`
    const limit = publisher.rate_limit_per_second
    if (limit !== null && sent >= 0.9 * limit) {
        return `Sends ${rate(limit)}/s, as its limit says: ${rate(comes)}/s come.`
    }
    const busy = publisher.in_flight ?? 0
    if (busy > 0 && busy >= publisher.max_in_flight) {
        const each = publisher.latency_ms ?? (sent > 0 ? (1000 * busy) / sent : null)
        const requests = busy === 1 ? 'Its one request is in use' : `All ${busy} requests are in use`
        const takes = busy === 1 ? 'takes' : 'take'
        return each === null
            ? `${requests}: ${flow}.`
            : `${requests} and ${takes} ${duration(each)}${busy === 1 ? '' : ' each'}: ${flow}.`
    }
    if (publisher.parked > 0) {
        return `${counted(publisher.parked, 'message')} ${publisher.parked === 1 ? 'waits' : 'wait'} behind another one of the same key.`
    }
    if (publisher.retrying > 0) {
        return `${counted(publisher.retrying, 'message')} failed and will be tried again.`
    }
    return `Sends less than arrives: ${flow}.`
}

/** Says whether the publisher waits for a limit of its own. */
export function isLimited(publisher: Publisher): boolean {
    return publisher.state_reason?.startsWith('rate_limit_per_') === true
}

function throttled(publisher: Publisher): string {
    const reason = publisher.state_reason ?? ''
    const error = publisher.last_error
    if (reason.startsWith('throttled to ')) {
        return `The target takes no more: ${reason}. It goes on by itself.`
    }
    if (reason === 'rate_limit_per_minute') {
        return `Sends ${publisher.rate_limit_per_minute ?? 0} a minute, as its limit says.`
    }
    if (isLimited(publisher)) {
        return `Sends ${rate(publisher.rate_limit_per_second ?? 0)}/s, as its limit says.`
    }
    return `${error === null ? 'The target asked to wait' : behaviour(error.status, error.class).replace(/\.$/, '')} with Retry-After. It goes on by itself.`
}

/** Says how a publisher stands. */
export function standing(publisher: Publisher, now: Date, zone: Zone): Standing {
    const waits = publisher.backlog > 0
    const next = waits ? until(publisher.next_attempt_at, now, zone) : ''
    const error = publisher.last_error
    switch (publisher.state) {
        case 'paused':
            return {
                mark: 'bars',
                tone: 'soft',
                word: pausedBy(publisher.paused_by),
                why:
                    publisher.paused_by === null
                        ? 'It answered 410 Gone: it wants no more messages.'
                        : publisher.state_reason === null || publisher.state_reason === ''
                          ? ''
                          : `“${publisher.state_reason}”`,
                next: waits ? 'when resumed' : '',
                held: waits,
            }
        case 'circuit_open':
            return {
                mark: 'triangle',
                tone: 'bad',
                word: 'Circuit open',
                why: `${error === null ? 'Requests fail.' : behaviour(error.status, error.class)} ${lastDelivered(publisher, now, zone)}`,
                next,
                held: waits,
            }
        case 'throttled': {
            return {
                mark: 'clock',
                tone: 'hold',
                word: 'Throttled',
                why: throttled(publisher),
                next,
                held: waits,
            }
        }
        case 'active':
            return active(publisher, now)
    }
}

function pausedBy(name: string | null): string {
    // Without tokens nobody has a name.
    if (name === 'anonymous') return 'Paused'
    return `Paused by ${name ?? 'the target'}`
}

function active(publisher: Publisher, now: Date): Standing {
    const oldest = publisher.oldest_undelivered_at
    const waitedMs = oldest === null ? 0 : now.getTime() - Date.parse(oldest)
    const sent = publisher.rate_per_second ?? 0
    const comes = publisher.published_per_second ?? 0
    if (publisher.backlog === 0 || waitedMs < lateMs) {
        return { mark: 'disc', tone: 'good', word: 'Delivers', why: '', next: '', held: false }
    }
    // Seconds of jitter between the two rates are no trend.
    const drains = sent - comes
    if (drains > 0.02 * sent && drains > 0) {
        return {
            mark: 'disc',
            tone: 'good',
            word: 'Catches up',
            why: `${rate(sent)}/s leave, ${rate(comes)}/s come: done in about ${age((1000 * publisher.backlog) / drains)}.`,
            next: 'now',
            held: true,
        }
    }
    return { mark: 'half', tone: 'hold', word: 'Too slow', why: slow(publisher), next: 'now', held: true }
}
