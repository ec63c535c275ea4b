/* What --customer-disable-after will do to an endpoint that keeps failing. Plain data in, sentences out. */
import type { Publisher } from '../api/schema.ts'
import { setting } from './duration.ts'
import { term } from './portal.ts'

/** The setting in seconds, as the session has it. */
type Setting = number | null | undefined

/** Says what follows an open circuit breaker; empty if nothing does. */
export function disablingOfFailing(seconds: Setting): string {
    if (seconds == null) return ''
    return term`If the target fails for ${setting(seconds)} without a success, it is disabled, and its undelivered messages are discarded.`
}

/** Says what awaits this publisher's messages; empty if nothing does. */
export function disabling(publisher: Publisher, seconds: Setting): string {
    if (seconds == null || publisher.of_customer !== 'yes') return ''
    if (publisher.state === 'circuit_open') return disablingOfFailing(seconds)
    const isGone = publisher.state === 'paused' && publisher.paused_by === null && publisher.state_reason?.startsWith('gone:') === true
    return isGone ? term`Once the publisher has been paused for ${setting(seconds)}, its undelivered messages are discarded.` : ''
}

/** Says for how long dead letters stay. */
export function keepsDeadLetters(publisher: Publisher, seconds: Setting): string {
    const own = publisher.dead_letter_seconds
    const usual = own === null ? 'until you send them again or discard them' : `for ${setting(own)}`
    if (seconds == null || publisher.of_customer !== 'yes') return usual
    return term`${usual}, unless the target fails for ${setting(seconds)} and is disabled`
}
