/* What the page knows of the node's state: each address is asked for once, for
 * all who show it, and anew when an event or its age demands it.
 *
 *     useResource('api/publishers', { topic: 'orders' }, { on: ['publisher'] })
 *
 * An open page must not load what it looks after: the next question waits for
 * fifty times as long as the fastest of the last three answers took, and for two
 * seconds at least. After an event it waits for two seconds at most. Whatever has
 * to wait for over five seconds, or fails, is reported as out of date. */
import { signal, type Signal } from '@preact/signals'
import { useEffect, useMemo } from 'preact/hooks'
import { onEvent, type EventName } from '../api/events.ts'
import { asProblem, Problem } from '../api/problem.ts'
import { askList, askWhole, queryText, type Query } from '../api/request.ts'
import { now } from './clock.ts'
import { leaderless, lostSince, otherAccount, setOutdated, signedOut, stream } from './connection.ts'
import { maySee, session } from './session.ts'

/** How fresh somebody wants to see it. */
export interface Freshness {
    /** Events after which it is asked for anew. */
    on?: EventName[]
    /** It is asked for again and again while somebody looks. That is the default without events. */
    poll?: boolean
    /** Least time between two questions. */
    everyMs?: number
    /** It answers without a leader, and takes no `consistency`. */
    anyNode?: boolean
}

const pollMs = 2000
/** A page is never older than this without saying so. */
export const currentMs = 5000
const gatherMs = 250
const keepMs = 60_000

export class Resource<T> {
    readonly data: Signal<T | undefined> = signal(undefined)
    readonly problem: Signal<Problem | undefined> = signal(undefined)
    /** The answer as text, for numbers with more digits than JavaScript has. */
    text = ''
    headers = new Headers()
    private readonly watchers = new Set<Freshness>()
    private asking: Promise<void> | undefined
    private askingNext: Promise<void> | undefined
    private timer: ReturnType<typeof setTimeout> | undefined
    /** When the timer ends, by performance.now(). */
    private due = Infinity
    /** Until when events wait, by performance.now(). */
    private restsUntil = 0
    private forget: ReturnType<typeof setTimeout> | undefined
    private failures = 0
    private loadedAt: Date | undefined
    /** How long the last answers took. */
    private tookMs = [0, 0, 0]

    constructor(
        private readonly path: string,
        private readonly query: Query,
        private readonly anyNode: boolean,
        /** Makes the next one who asks begin anew. */
        readonly drop: () => void,
    ) {}

    get watched(): boolean {
        return this.watchers.size > 0
    }

    /** Keeps it as fresh as this watcher wants it. Returns how to stop that. */
    watch(freshness: Freshness): () => void {
        clearTimeout(this.forget)
        const mine = { poll: freshness.on === undefined, ...freshness }
        const events: EventName[] = ['reset', 'open', 'leader', 'erased', ...(freshness.on ?? [])]
        const stops = events.map((name) =>
            onEvent(name, () => {
                this.later(Math.max(gatherMs, this.restsUntil - performance.now()))
            }),
        )
        this.watchers.add(mine)
        if (this.watchers.size === 1) void this.refresh()
        else if (this.asking === undefined) this.plan(0)
        return () => {
            for (const stop of stops) stop()
            this.watchers.delete(mine)
            if (this.watched) return
            this.cancel()
            setOutdated(this, undefined)
            // A message may be erased meanwhile.
            this.forget = setTimeout(this.drop, this.path.startsWith('api/messages') ? 0 : keepMs)
        }
    }

    /** Asks anew, now. What is under way may be older than what is to be seen. */
    refresh(): Promise<void> {
        if (this.asking === undefined) {
            this.asking = this.ask().finally(() => {
                this.asking = undefined
            })
            return this.asking
        }
        this.askingNext ??= this.asking.then(() => {
            this.askingNext = undefined
            return this.refresh()
        })
        return this.askingNext
    }

    private async ask(): Promise<void> {
        this.cancel()
        if (signedOut.value || otherAccount.value || session.value === undefined) {
            this.later(pollMs)
            return
        }
        if (!maySee(this.path, this.query)) {
            this.problem.value = new Problem(403, 'forbidden', 'This needs a token for all topics.')
            return
        }
        const began = performance.now()
        try {
            const { limit } = this.query
            const answer = await (typeof limit === 'number'
                ? askList(this.path, this.whole(), limit)
                : askWhole(this.path, { query: this.whole() }))
            this.failures = 0
            this.loadedAt = now.peek()
            this.text = answer.text
            this.headers = answer.headers
            this.data.value = answer.value as T
            this.problem.value = undefined
        } catch (thrown) {
            this.failures++
            this.problem.value = asProblem(thrown)
            if (this.problem.value.status === 404) this.data.value = undefined
        }
        const ended = performance.now()
        // An overloaded node refuses quickly.
        if (this.failures === 0) this.tookMs = [...this.tookMs.slice(1), ended - began]
        const restMs = this.rest()
        this.restsUntil = ended + Math.min(pollMs, restMs)
        this.plan(restMs)
        const isOld = this.failures > 0 ? this.problem.value?.lasts === false : restMs > currentMs && this.due < Infinity
        setOutdated(this, isOld && this.watched && !this.anyNode ? this.loadedAt : undefined)
    }

    private whole(): Query {
        const local = leaderless.value && !this.anyNode
        return local ? { ...this.query, consistency: 'local' } : this.query
    }

    private plan(restMs: number): void {
        const polls = [...this.watchers].filter((one) => one.poll === true)
        if (this.failures > 0) {
            if (this.problem.value?.lasts === true) return
            this.later(Math.min(10_000, 1000 * 2 ** (this.failures - 1)))
        } else if (polls.length > 0) {
            const everyMs = Math.min(...polls.map((one) => one.everyMs ?? pollMs))
            this.later(Math.max(everyMs, restMs))
        } else if (stream.value !== 'live') {
            this.later(Math.max(currentMs, restMs))
        }
    }

    /** How long to leave the node alone. A hiccup does not make the page
     * blind: least of all for how the node itself is, which costs it nothing. */
    private rest(): number {
        return Math.min(this.anyNode ? pollMs : 30_000, 50 * Math.min(...this.tookMs))
    }

    /** Asks anew after this time, if that is not planned for earlier. */
    private later(ms: number): void {
        const due = performance.now() + ms
        if (!this.watched || due >= this.due) return
        this.cancel()
        this.due = due
        this.timer = setTimeout(() => {
            this.due = Infinity
            if (document.hidden && lostSince.value === undefined) this.later(pollMs)
            else void this.refresh()
        }, ms)
    }

    private cancel(): void {
        clearTimeout(this.timer)
        this.due = Infinity
    }
}

const known = new Map<string, Resource<unknown>>()

// What is shown asks anew. The rest may quote an erased message.
onEvent('erased', () => {
    for (const one of known.values()) if (!one.watched) one.drop()
})

/** Finds what is known of an address, or starts to know it. */
export function resource<T>(path: string, query: Query, anyNode: boolean): Resource<T> {
    const address = path + queryText(query)
    const found = known.get(address)
    if (found !== undefined) return found as Resource<T>
    const made = new Resource<unknown>(path, query, anyNode, () => {
        if (known.get(address) === made) known.delete(address)
    })
    known.set(address, made)
    return made as Resource<T>
}

/** Asks anew for all that is shown and whose address begins so, and waits for it.
 * What is not shown is forgotten. */
export async function refreshed(prefix: string): Promise<void> {
    const these = [...known].filter(([address]) => address.startsWith(prefix)).map(([, one]) => one)
    for (const one of these) if (!one.watched) one.drop()
    await Promise.all(these.filter((one) => one.watched).map((one) => one.refresh()))
}

/** Asks anew for all that is shown and whose address begins so. */
export function refreshAll(prefix = 'api/'): void {
    void refreshed(prefix)
}

/** Follows an address for as long as a component is shown. Without a path, there is never any data. */
export function useResource<T>(
    path: string | undefined,
    query: Query = {},
    freshness: Freshness = {},
): Resource<T> {
    const address = path === undefined ? '' : path + queryText(query)
    // The address says all: query and freshness are written anew each time.
    const found = useMemo(() => resource<T>(path ?? '', path === undefined ? {} : query, freshness.anyNode === true), [address])
    useEffect(() => (path === undefined ? undefined : found.watch(freshness)), [found])
    return found
}
