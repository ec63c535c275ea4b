/* What has changed in a search's result since it was shown. */
import type { MessageListed, MessagePage } from '../api/schema.ts'

export type Order = 'newest' | 'oldest' | 'processed'

/** Returns whether the page would have this row if it still fitted the search. */
function passes(page: MessagePage, row: MessageListed, order: Order): boolean {
    const last = page.data.at(-1)?.id
    if (page.next_cursor === null || page.data.some((one) => one.id === row.id)) return true
    if (last === undefined || order === 'processed') return false
    return order === 'newest' ? last < row.id : last > row.id
}

/** Returns whether the page tells what has become of all rows. */
export function reaches(page: MessagePage, rows: MessageListed[], order: Order): boolean {
    return rows.every((row) => passes(page, row, order))
}

/** Gives the row of a message that may have been erased. */
export function withoutContent(row: MessageListed): MessageListed {
    const deliveries = row.deliveries.map((one) => ({ ...one, last_error: one.last_error && { ...one.last_error, text: null } }))
    return { ...row, preview: '', key: null, event_type: null, attributes: {}, deliveries }
}

export interface Changes {
    rows: MessageListed[]
    gone: Set<number>
    newer: number
    others: number
}

/** Compares the shown rows with the search's `first` page as it is now, and with a `page`
 * that has their range. `more`: the rows were not all that the search had found. */
export function changesOf(
    rows: MessageListed[],
    first: MessagePage,
    page: MessagePage,
    order: Order,
    more: boolean,
): Changes {
    const fresh = new Map([...first.data, ...page.data].map((one) => [one.id, one]))
    const shown = new Set(rows.map((row) => row.id))
    const highest = Math.max(0, ...shown)
    const lowest = Math.min(...shown)
    const added = [...fresh.keys()].filter((id) => !shown.has(id))
    const gone = new Set(rows.filter((row) => !fresh.has(row.id) && passes(page, row, order)).map((row) => row.id))
    const changes = { rows: rows.map((row) => fresh.get(row.id) ?? row), gone }
    if (order === 'processed') {
        const known = first.data.findIndex((one) => shown.has(one.id))
        return { ...changes, newer: known < 0 ? first.data.length : known, others: 0 }
    }
    // What lies behind the last row belongs to the next page, if there is one.
    const mine = added.filter((id) => !more || (order === 'newest' ? id > lowest : id < highest))
    const newer = mine.filter((id) => id > highest).length
    return { ...changes, newer, others: mine.length - newer }
}
