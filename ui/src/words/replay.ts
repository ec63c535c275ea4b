/* What a replay was asked for, as a sentence. */
import type { Replay } from '../api/schema.ts'
import { moment, type Zone } from './duration.ts'
import { list } from './sentence.ts'

const words: Record<string, string> = {
    ambiguous: 'ambiguous',
    pending: 'waiting',
    filtered: 'filtered out',
}

function end(value: string | number | null | undefined, now: Date, zone: Zone): string {
    if (value == null) return ''
    if (typeof value === 'number' || /^\d+$/.test(value)) return `message ${value}`
    return moment(new Date(value), now, zone)
}

/** Says what a replay was asked for: "Sends what was dead since 17:05 again". */
export function askedFor(replay: Replay, now: Date, zone: Zone): string {
    const request = replay.request
    const states = request.state ?? []
    const which =
        states.length === 0
            ? 'everything'
            : `what was ${list(states.map((state) => words[state] ?? state), 'or')}`
    const from = end(request.from, now, zone)
    const to = end(request.to, now, zone)
    const time =
        from !== '' && from === to
            ? `, ${from} alone`
            : `${from === '' ? '' : ` from ${from}`}${to === '' ? '' : ` to ${to}`}`
    const rest = [
        request.status == null ? '' : `status ${request.status}`,
        request.class == null ? '' : `class ${request.class}`,
        request.key == null ? '' : `key ${request.key}`,
        request.q == null ? '' : `“${request.q}”`,
        request.filter == null ? '' : 'a filter',
    ].filter((one) => one !== '')
    const where = rest.length === 0 ? '' : `, with ${list(rest)}`
    return replay.action === 'discard'
        ? `Discards ${which}${time}${where}.`
        : `Sends ${which}${time} again${where}.`
}
