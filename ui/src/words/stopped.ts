/* What a discard, a cancel or an erasure could not stop, and what a replay leaves to others. */
import type { MessageCount, Replay } from '../api/schema.ts'
import { count, counted } from './number.ts'
import { countedTerm, inPortal, term } from './portal.ts'
import { list } from './sentence.ts'

export function inFlight(sent = 0): string {
    if (sent === 0) return ''
    return `${counted(sent, 'delivery is', 'deliveries are')} in flight. ${sent === 1 ? 'It may still succeed, but is' : 'They may still succeed, but are'} not retried.`
}

export function scheduledLeft(left = 0): string {
    if (left === 0) return ''
    const them = left === 1 ? 'it' : 'them'
    const fact = `${countedTerm(left, 'scheduled message')} will still be sent, because ${term('other publishers')} get ${them} too.`
    // Those may be the vendor's, which a customer cannot discard for.
    return inPortal.value ? fact : `${fact} To cancel ${them} for all, search for state:scheduled alone, and tick and discard ${them} for every target.`
}

export function sentNow(cancelled: number): string {
    return `${countedTerm(cancelled, 'message')} ${cancelled === 1 ? 'was' : 'were'} scheduled for later, and cancelled. ${cancelled === 1 ? 'It' : 'They'} will be sent now, not at the scheduled time.`
}

export function scheduledTaken(taken = 0): string {
    if (taken === 0) return ''
    return `${count(taken)} of them ${taken === 1 ? 'is' : 'are'} scheduled, and will be cancelled. That cannot be undone: they can then only be sent at once, and not by a replay.`
}

export function heldByOthers(held: Replay['held']): string {
    if (held == null) return ''
    const others = list(held.replays.map((id) => `replay ${id}`), 'or')
    const what = held.messages === 0 ? `the ${term('messages')} that ${others} queues first` : `${held.complete ? '' : 'at least '}${countedTerm(held.messages, 'message')} that ${others} has queued`
    return `This replay skips ${what}. If that replay is cancelled, start this one again once its requests have ended.`
}

/** Says what an erasure gives up. */
export function givenUp({ undelivered = 0, in_flight: sent = 0 }: Pick<MessageCount, 'undelivered' | 'in_flight'>): string {
    const lost = undelivered === 0 ? '' : `Erasing discards ${counted(undelivered, 'undelivered message')}, even a deletion that a target still needs.`
    return `${lost} ${inFlight(sent)}`.trim()
}
