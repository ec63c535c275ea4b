/* The names of publishers, for responses that have only ids. Most are in the list that every page
 * loads. The others are fetched one at a time, so that a long table does not flood the node. */
import { signal, type Signal } from '@preact/signals'
import { ask } from '../api/request.ts'
import type { Publisher, PublisherPage } from '../api/schema.ts'
import { resource } from './resource.ts'

export const longestWaiting = { sort: 'oldest_undelivered_at', limit: 100 }

const keptMs = 60_000
const fetched = new Map<number, { name: Signal<string | null>; staleAt: number }>()
let queue = Promise.resolve()

function fetchName(id: number): string | null {
    const known = fetched.get(id) ?? { name: signal(null), staleAt: 0 }
    if (known.staleAt <= performance.now()) {
        known.staleAt = Infinity
        fetched.set(id, known)
        queue = queue.then(async () => {
            const query = { consistency: 'local' }
            const found = await ask<Publisher>(`api/publishers/${id}`, { query }).catch(() => undefined)
            known.staleAt = performance.now() + keptMs
            known.name.value = found?.name ?? null
        })
    }
    return known.name.value
}

/** Returns the name, or null. A component that calls it renders again when the name arrives. */
export function nameOf(id: number): string | null {
    const page = resource<PublisherPage>('api/publishers', longestWaiting, false).data.value
    const listed = page?.data.find((one) => one.id === id)
    return listed !== undefined || page?.next_cursor == null ? (listed?.name ?? null) : fetchName(id)
}

/** Returns "crm-orders: ", to stand before a target, or nothing. */
export function namePrefix(id: number): string {
    const name = nameOf(id)
    return name === null ? '' : `${name}: `
}

/** Turns each "publisher 25" in a text of the node into "publisher 25 (crm-orders)". */
export function withNames(text: string): string {
    return text.replace(/(?<=^| )(?:publisher|endpoint) (\d+)(?=$|[:,]| (?!\(|->))/gi, (whole, id: string) => {
        const name = nameOf(Number(id))
        return name === null ? whole : `${whole} (${name})`
    })
}
