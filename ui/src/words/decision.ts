/* Which deliveries of a message a search means, and which of them can be decided. */
import type { Delivery, MessageListed } from '../api/schema.ts'
import { session } from '../state/session.ts'
import { count } from './number.ts'
import { countedTerm, term } from './portal.ts'

export type Decision = 'retry' | 'discard'
type Listed = MessageListed['deliveries'][number]

/** Returns whether the node lets the decision change a delivery in this state. */
export function changes(decision: Decision, state: Delivery['state']): boolean {
    return session.peek()?.decisions?.[decision].includes(state) === true
}

/** Returns whether the delivery fits what the search says about deliveries. */
export function isMeant(delivery: Listed, pairs: [string, string][]): boolean {
    const states = pairs.filter(([name]) => name === 'state').map(([, value]) => value)
    const processed = Date.parse(delivery.processed_at ?? '')
    const fits = ([name, value]: [string, string]): boolean => {
        if (name === 'publisher') return delivery.publisher === Number(value)
        if (name === 'class') return delivery.last_error?.class === value
        if (name === 'status') return delivery.last_error?.status === Number(value)
        if (name === 'processed_from') return processed >= Date.parse(value)
        if (name === 'processed_to') return processed <= Date.parse(value)
        return true
    }
    return (states.length === 0 || states.includes(delivery.state)) && pairs.every(fits)
}

/** Returns the deliveries that the search means and that the decision can change. */
export function toDecide(deliveries: Listed[], pairs: [string, string][], decision: Decision): Listed[] {
    return deliveries.filter((one) => isMeant(one, pairs) && changes(decision, one.state))
}

/** Without publishers, only its time tells that a message waits. */
export function isScheduled({ state, schedule_at: due }: Pick<MessageListed, 'state' | 'schedule_at'>, now: Date): boolean {
    return state === 'scheduled' || (state === 'stored' && Date.parse(due ?? '') > now.getTime())
}

/** Returns whether a discard for these publishers can take the message. A scheduled one is cancelled for all, or for none. */
export function canBeDiscarded(message: MessageListed, publishers: number[], pairs: [string, string][]): boolean {
    const meansUnlisted = message.deliveries_partial !== true || !pairs.some(([name]) => name === 'publisher')
    if (message.cancellable === false) return false
    return message.state !== 'scheduled' || (meansUnlisted && message.deliveries.every(({ publisher }) => publishers.includes(publisher)))
}

/** Counts the messages that the decision can change. A scheduled one can be cancelled even without a publisher. */
export function countDecidable(messages: MessageListed[], pairs: [string, string][], decision: Decision, now: Date): number {
    return messages.filter((one) => toDecide(one.deliveries, pairs, decision).length > 0 || (decision === 'discard' && isScheduled(one, now))).length
}

/** Says why some ticked messages are left out; empty if none is. */
export function leftOut(ticked: number, decidable: number, decision: Decision): string {
    const rest = ticked - decidable
    if (rest === 0 || decidable === 0) return ''
    const why = decision === 'retry' ? 'has failed or was discarded. A replay sends delivered messages again' : 'is still undelivered'
    return `${count(rest)} of the ${countedTerm(ticked, 'chosen message')} ${rest === 1 ? 'is' : 'are'} left out, because none of ${rest === 1 ? 'its' : 'their'} matching deliveries ${term(why)}.`
}
