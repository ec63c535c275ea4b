/* What a replay was asked for, as a sentence. */
import type { Replay } from '../api/schema.ts'
import { outcome } from './answer.ts'
import { moment, type Zone } from './duration.ts'
import { term } from './portal.ts'
import { list } from './sentence.ts'

const words: Record<string, string> = {
    pending: 'waiting',
}

function end(value: string | number | null | undefined, now: Date, zone: Zone): string {
    if (value == null) return ''
    if (typeof value === 'number' || /^\d+$/.test(value)) return term`message ${value}`
    return moment(new Date(value), now, zone)
}

/** Says what a replay was asked for: "Sends what was dead since 17:05 again". */
export function askedFor(replay: Replay, now: Date, zone: Zone): string {
    const request = replay.request
    const states = request.state ?? []
    const usual = replay.action === 'discard' ? 'undelivered' : 'delivered, failed and discarded'
    // The server fills these in if a replay names no state.
    const isUsual = [...states ].sort().join() === 'ambiguous,dead,delivered,filtered' &&
                    request.apply_filter === true
    const isEverything = replay.action === 'discard' && states.length === 5
    const which = isUsual ? 'delivered and failed'
                  : isEverything ? 'scheduled and undelivered'
                  : states.length === 0
                      ? usual
                      : `the ${list(states.map((state) => words[state] ?? term(state)))}`
    const from = end(request.from, now, zone)
    const to = end(request.to, now, zone)
    const verb = replay.action === 'discard' ? 'This job discards' : 'This replay resends'
    if (from.startsWith(term('message')) && from === to) return `${verb} ${from}.`
    const conditions = [
        from === '' ? '' : `from ${from}`,
        to === '' ? '' : `up to ${to}`,
        request.received_from == null ? '' : `received from ${end(request.received_from, now, zone)}`,
        request.received_to == null ? '' : `received up to ${end(request.received_to, now, zone)}`,
        request.status == null ? '' : `status ${request.status}`,
        request.class == null ? '' : `error “${outcome(null, request.class)[0]}”`,
        request.key == null ? '' : `key ${request.key}`,
        request.q == null ? '' : `containing “${request.q}”`,
        request.filter == null ? '' : 'matching a filter',
        request.erased === true ? 'selectors erased' : '',
    ].filter((one) => one !== '')
    return `${verb} ${which} ${term('messages')}${conditions.length === 0 ? '' : ` (${conditions.join(', ')})`}.`
}
