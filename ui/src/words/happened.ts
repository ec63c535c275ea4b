/* What happened, from GET /api/history, as sentences. */
import type { components } from '../api/types.ts'
import { publisherOptions, topicOptions } from '../pages/options.ts'
import { inPortal, term } from './portal.ts'

export type Happened = components['schemas']['HistoryEntry']

const did: Record<Happened['action'], string> = {
    created: 'was created',
    changed: 'was changed',
    deleted: 'was deleted',
    paused: 'was paused',
    resumed: 'was resumed',
    opened: 'the circuit breaker opened',
    closed: 'the circuit breaker closed',
    elected: 'became the leader',
}

const didForCustomers: Partial<typeof did> = { opened: 'began to fail', closed: 'recovered' }

/** Says what happened, without its subject. */
export function happenedTo(one: Happened): string {
    return (inPortal.value ? didForCustomers[one.action] : undefined) ?? did[one.action]
}

/** The API has a word for a pause that was given no reason. */
export function givenReason(reason: string | null): string {
    return reason === null || reason === 'requested' ? '' : reason
}

/** Says what else is known of it; the name of a new publisher is there already. */
export function detailOf(one: Happened): string {
    if (one.action === 'created' || one.detail === null) return ''
    if (one.action === 'paused') return givenReason(one.detail)
    if (one.action !== 'changed') return one.detail
    const options = one.type === 'topic' ? topicOptions : publisherOptions
    const labels = new Map(options.map(({ name, label }) => [name, term(label)]))
    return one.detail.split(', ').map((name) => labels.get(name) ?? name).join('; ')
}

/** Finds how a publisher ended, in what happened to it and to its topic, each with
 * the newest first: a topic that is deleted takes its publishers with it. */
export function endOf(publisher: Happened[], topic: Happened[]): Happened | undefined {
    const last = publisher[0]
    if (last === undefined || last.action === 'deleted') return last
    return topic.filter((one) => one.action === 'deleted' && one.id > last.id).at(-1)
}

/** A word for a chart's mark; empty: it is not worth one. */
export function markWord(one: Happened): string {
    switch (one.action) {
        case 'opened':
            return inPortal.value ? 'began to fail' : 'circuit opened'
        case 'closed':
            return 'recovered'
        case 'elected':
            return one.node === null ? '' : `node ${one.node} elected`
        case 'created':
        case 'deleted':
            return ''
        default:
            return one.action
    }
}
