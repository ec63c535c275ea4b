/* A search as the page sees it: rows that are gathered until a page is full,
 * however long the node has to look, and what has come since. */
import { signal } from '@preact/signals'
import { useEffect, useMemo } from 'preact/hooks'
import { asProblem, type Problem } from '../api/problem.ts'
import { ask, gather, type Query } from '../api/request.ts'
import type { MessageListed, MessagePage } from '../api/schema.ts'
import { changesOf, reaches, type Order } from '../words/found.ts'
import { now } from './clock.ts'
import { leaderless, setOutdated } from './connection.ts'
import { rememberAttributes } from './history.ts'
import { currentMs } from './resource.ts'
import { here } from './route.ts'

const pageSize = 50
/** A row shows at most so many deliveries; the page of the message has all. */
export const deliveriesShown = 20
const patienceMs = 5000
const refreshMs = 3000

/** The messages of the last search, in its order: a message's neighbours. */
export const lastFound = signal<number[]>([])

/** The message that was opened last, to whose row one comes back. */
export const lastOpened = signal(0)

export class Search {
    readonly rows = signal<MessageListed[]>([])
    readonly problem = signal<Problem | undefined>()
    /** From the beginning: before the first answer, nothing is not found. */
    readonly looking = signal(true)
    /** All down to this time was looked through; null: everything. */
    readonly lookedTo = signal<string | null | undefined>()
    /** Whether the last page was full, not cut short after some time. */
    readonly complete = signal(true)
    readonly more = signal(false)
    /** Messages that fit and came after the first one shown. */
    readonly newer = signal(0)
    /** Messages that fit by now and belong between those shown. */
    readonly others = signal(0)
    /** Shown messages that do not fit any more. */
    readonly gone = signal<ReadonlySet<number>>(new Set())
    private cursor: string | null = null
    private asking = false
    private stopped = false
    private timer: ReturnType<typeof setTimeout> | undefined

    private loadedAt = now.peek()

    constructor(private readonly query: Query) {}

    stop(): void {
        this.stopped = true
        clearTimeout(this.timer)
        setOutdated(this, undefined)
    }

    /** Without a leader it is what this node knows. */
    private whole(): Query {
        const query = { ...this.query, deliveries: deliveriesShown }
        return leaderless.value ? { ...query, consistency: 'local' } : query
    }

    /** Looks on until it has so many more rows, or five seconds are over. */
    async look(rows = pageSize): Promise<void> {
        if (this.asking) return
        this.asking = true
        this.looking.value = true
        const until = performance.now() + patienceMs
        const wanted = this.rows.value.length + rows
        try {
            do {
                const limit = Math.min(1000, wanted - this.rows.value.length)
                const page = await ask<MessagePage>('api/messages', {
                    query: { ...this.whole(), limit, cursor: this.cursor },
                })
                if (this.stopped) return
                for (const message of page.data) rememberAttributes(message.attributes)
                this.rows.value = [...this.rows.value, ...page.data]
                lastFound.value = this.rows.value.map((message) => message.id)
                this.cursor = page.next_cursor
                this.lookedTo.value = page.searched_to
                this.complete.value = page.complete
                this.more.value = page.next_cursor !== null
            } while (
                this.cursor !== null &&
                this.rows.value.length < wanted &&
                performance.now() < until
            )
            this.problem.value = undefined
        } catch (thrown) {
            this.problem.value = asProblem(thrown)
        }
        this.asking = false
        this.looking.value = false
        this.follow(refreshMs)
    }

    /** Looks at the first page again: states change, and new messages come. */
    private follow(afterMs: number): void {
        clearTimeout(this.timer)
        if (this.stopped || this.problem.value?.lasts === true) return
        this.timer = setTimeout(() => {
            void this.again()
        }, afterMs)
    }

    private get order(): Order {
        if (Object.keys(this.query).some((name) => name.startsWith('processed_'))) return 'processed'
        return String(this.query.order) === 'oldest' ? 'oldest' : 'newest'
    }

    /** Finds what has become of the rows, and what is new. */
    private async compare(): Promise<void> {
        const rows = this.rows.value
        const find = (more: Query): Promise<MessagePage> =>
            ask<MessagePage>('api/messages', { query: { ...this.whole(), ...more } })
        const first = await find({ limit: pageSize })
        let page = first
        // New messages push the shown ones off the first page, and some never were on it.
        if (!reaches(first, rows, this.order)) {
            const times = rows.map((row) => row.received_at).sort()
            const limit = Math.min(1000, rows.length + pageSize)
            page = await find({ received_from: times[0], received_to: times.at(-1), limit })
        }
        if (this.rows.value !== rows) return
        const found = changesOf(rows, first, page, this.order, this.more.value)
        this.rows.value = found.rows
        this.gone.value = found.gone
        this.newer.value = found.newer
        this.others.value = found.others
    }

    private async again(): Promise<void> {
        if (this.problem.value !== undefined) {
            await this.look()
            return
        }
        const began = performance.now()
        const isCompared = !document.hidden && (await this.compare().then(() => true, () => false))
        if (isCompared) this.loadedAt = now.peek()
        // What is not indexed takes long: such a search is seldom repeated.
        const restMs = Math.max(refreshMs, 50 * (performance.now() - began))
        setOutdated(this, this.stopped || (isCompared && restMs <= currentMs) ? undefined : this.loadedAt)
        this.follow(restMs)
    }
}

/** Parameters of a search, as name and value. */
export type Pairs = [string, string][]

/** Searches for as long as the component is shown, and anew with each turn. */
export function useSearch(pairs: Pairs, turn: number): Search {
    const search = useMemo(() => new Search(gather(pairs)), [JSON.stringify(pairs), turn])
    useEffect(() => {
        void search.look(here.peek().isReturn ? Math.max(pageSize, lastFound.peek().indexOf(lastOpened.peek()) + 1) : pageSize)
        return () => {
            search.stop()
        }
    }, [search])
    return search
}
