/* A search as the page sees it: rows that are gathered until a page is full,
 * however long the node has to look, and what has come since. */
import { effect, signal } from '@preact/signals'
import { useEffect, useMemo } from 'preact/hooks'
import { onEvent } from '../api/events.ts'
import { asProblem, type Problem } from '../api/problem.ts'
import { ask, gather, type Query } from '../api/request.ts'
import type { MessageListed, MessagePage } from '../api/schema.ts'
import { changesOf, reaches, withoutContent, type Order } from '../words/found.ts'
import { now } from './clock.ts'
import { leaderless, setOutdated, stream } from './connection.ts'
import { currentMs } from './resource.ts'
import { here } from './route.ts'

const pageSize = 50
/** A row shows at most so many deliveries; the page of the message has all. */
export const deliveriesShown = 20
const patienceMs = 5000
const refreshMs = 3000
const afterErasureMs = 250

/** The messages of the last search, in its order: a message's neighbours. */
export const lastFound = signal<number[]>([])

/** The message that was opened last, to whose row one comes back. */
export const lastOpened = signal(0)

/** The search that is shown. */
let shown: Search | undefined

/** Gives the attributes of the rows that are shown, with their values. */
export function shownAttributes(): Map<string, Set<string>> {
    const all = new Map<string, Set<string>>()
    for (const { attributes } of shown?.rows.peek() ?? []) {
        for (const [name, value] of Object.entries(attributes)) all.set(name, (all.get(name) ?? new Set<string>()).add(value))
    }
    return all
}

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

    /** The topics with an erasure since the last request for more rows began. */
    private readonly erasedIn = new Set<unknown>()
    /** Whether the stream of events has had a gap since the rows were last compared. */
    private mayHaveMissed = false
    private comparing = false
    private isDueAgain = false
    private stops: (() => void)[] = []

    constructor(private readonly query: Query) {}

    /** Follows erasures until stop(). An event does not name the messages, so all rows of its topic lose
     * their content at once, and get it back if the node still has them. */
    listen(): void {
        this.stops = [
            onEvent('erased', ({ topic }) => {
                this.erasedIn.add(topic)
                if (!this.rows.value.some((row) => row.topic === topic)) return
                this.rows.value = this.rows.value.map((row) => (row.topic === topic ? withoutContent(row) : row))
                this.soon()
            }),
            onEvent('reset', () => {
                this.mayHaveMissed = true
                this.soon()
            }),
            effect(() => {
                if (stream.value !== 'live') this.mayHaveMissed = true
            }),
        ]
    }

    private soon(): void {
        if (this.comparing) this.isDueAgain = true
        else this.follow(afterErasureMs)
    }

    stop(): void {
        for (const stop of this.stops) stop()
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
                this.erasedIn.clear()
                const page = await ask<MessagePage>('api/messages', {
                    query: { ...this.whole(), limit, cursor: this.cursor },
                })
                if (this.stopped) return
                this.rows.value = [...this.rows.value, ...page.data.map((row) => (this.erasedIn.has(row.topic) ? withoutContent(row) : row))]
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
        const wasLive = stream.peek() === 'live'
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
        // A search does not tell whether a message was erased or has only changed.
        this.rows.value = found.rows.map((row) => (this.mayHaveMissed && found.gone.has(row.id) ? withoutContent(row) : row))
        this.mayHaveMissed = !wasLive || stream.peek() !== 'live'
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
        this.comparing = true
        const isCompared = !document.hidden && (await this.compare().then(() => true, () => false))
        this.comparing = false
        if (isCompared) this.loadedAt = now.peek()
        // What is not indexed takes long: such a search is seldom repeated.
        const restMs = Math.max(refreshMs, 50 * (performance.now() - began))
        setOutdated(this, this.stopped || (isCompared && restMs <= currentMs) ? undefined : this.loadedAt)
        this.follow(this.isDueAgain ? refreshMs : restMs)
        this.isDueAgain = false
    }
}

/** Parameters of a search, as name and value. */
export type Pairs = [string, string][]

/** Searches for as long as the component is shown, and anew with each turn. */
export function useSearch(pairs: Pairs, turn: number): Search {
    const search = useMemo(() => new Search(gather(pairs)), [JSON.stringify(pairs), turn])
    useEffect(() => {
        shown = search
        search.listen()
        void search.look(here.peek().isReturn ? Math.max(pageSize, lastFound.peek().indexOf(lastOpened.peek()) + 1) : pageSize)
        return () => {
            search.stop()
            if (shown === search) shown = undefined
        }
    }, [search])
    return search
}
