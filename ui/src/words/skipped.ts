/* The state `filtered` has two causes: a filter has excluded the message, or with collapse_seconds a later one
 * has superseded it. The API does not tell them apart, so the publisher's settings must. */
import type { Publisher } from '../api/schema.ts'
import { term } from './portal.ts'

/** Returns whether some of the publisher's filtered messages may be superseded ones. Its settings may have been others. */
export function mayHaveSuperseded(publisher: Publisher): boolean {
    const { filter, ordering, backlog, delivered, dead, ambiguous, discarded } = publisher
    if (filter === null) return true
    // A message is superseded only by one that has passed the filter.
    if (backlog + delivered + dead + ambiguous + discarded === 0) return false
    return publisher.collapse_seconds != null || (ordering !== 'none' && ordering !== 'url' && publisher.updated_at !== publisher.created_at)
}

/** Names the cause of the publisher's count `filtered`. */
export function filteredFor(publisher: Publisher): string {
    if (!mayHaveSuperseded(publisher)) return 'excluded by the filter'
    return publisher.filter === null && publisher.updated_at === publisher.created_at ? 'superseded' : 'excluded or superseded'
}

/** Says why a replay would skip messages now; empty if it skips none. */
export function whySkipped({ filter, collapse_seconds: collapses }: Publisher): string {
    const causes = [filter === null ? '' : term('the publisher’s filter excludes them'), collapses == null ? '' : term('later messages supersede them')]
    return causes.filter((one) => one !== '').join(', or ')
}
