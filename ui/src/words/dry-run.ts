/* What the node says that a replay or discard will do: what it takes, and what it leaves. */
import type { DeliveryState, ReplayTried } from '../api/schema.ts'
import { count } from './number.ts'
import { term } from './portal.ts'
import { list } from './sentence.ts'

type Left = NonNullable<ReplayTried['left']>[number]

const stateWords: Partial<Record<string, string>> = { pending: 'waiting', filtered: 'filtered out' }

function amounts(byState: [string, number][]): string {
    return list(byState.map(([state, messages]) => `${count(messages)} ${stateWords[state] ?? term(state)}`))
}

/** Writes "This takes 30 dead and 107 delivered messages."; empty if it takes none. */
export function taken({ states = {}, matched }: Pick<ReplayTried, 'states' | 'matched'>): string {
    const all = Object.entries(states)
    return all.length === 0 ? '' : `This takes ${amounts(all)} ${term(matched === 1 ? 'message' : 'messages')}.`
}

const reasons: Record<Left['reason'], string> = {
    waiting: 'Messages that are not finished yet need no replay.',
    finished: 'Finished messages cannot be discarded.',
    not_named: 'To send discarded messages again, search for state:discarded.',
    cancelled: 'To send a cancelled message, tick it, and send it again.',
    excluded: 'The publisher’s filter excludes such messages, or later ones supersede them.',
    outdated: 'Later messages have been removed, so older ones could overwrite newer data.',
}

/** Gives a sentence or two for each reason for which listed messages are left. */
export function left({ left: all = [], left_complete: isComplete = true }: Pick<ReplayTried, 'left' | 'left_complete'>): string[] {
    return [...new Set(all.map(({ reason }) => reason))].map((reason) => {
        const parts = all.filter((one) => one.reason === reason)
        const sum = parts.reduce((total, { messages }) => total + messages, 0)
        const which = amounts(parts.map(({ state, messages }): [DeliveryState, number] => [state, messages]))
        return `This leaves ${isComplete ? '' : 'at least '}${which} ${term(sum === 1 ? 'message' : 'messages')}. ${term(reasons[reason])}`
    })
}
