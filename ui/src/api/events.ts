/* GET api/events: what happens, as it happens. */
import { effect, signal } from '@preact/signals'
import { lostSince, otherAccount, signedOut, stream } from '../state/connection.ts'
import { may, readSession } from '../state/session.ts'

const names = [
    'open',
    'reset',
    'topic',
    'publisher',
    'circuit',
    'dead',
    'messages',
    'erased',
    'leader',
    'stats',
] as const

export type EventName = (typeof names)[number]
export type EventData = Record<string, unknown>
type Listener = (data: EventData) => void

const listeners = new Map<EventName, Set<Listener>>()
let source: EventSource | undefined
let retry: ReturnType<typeof setTimeout> | undefined
let hiding: ReturnType<typeof setTimeout> | undefined

/** The version of the node that serves the stream. */
export const nodeVersion = signal<string | undefined>()

/** Calls back for each event of this name. Returns how to stop that. */
export function onEvent(name: EventName, listener: Listener): () => void {
    const those = listeners.get(name) ?? new Set()
    listeners.set(name, those.add(listener))
    return () => those.delete(listener)
}

function tell(name: EventName, data: EventData): void {
    for (const listener of listeners.get(name) ?? []) listener(data)
}

function close(): void {
    source?.close()
    source = undefined
    clearTimeout(retry)
    stream.value = 'asking'
}

function open(): void {
    if (source !== undefined || document.hidden || signedOut.value || otherAccount.value || !may('read')) return
    const opened = new EventSource('api/events')
    source = opened
    opened.onopen = () => {
        stream.value = 'live'
    }
    // The browser tries again by itself after a broken connection, but not
    // after a refusal (503: too many streams, 401: signed out).
    opened.onerror = () => {
        stream.value = 'asking'
        if (opened.readyState !== EventSource.CLOSED) return
        close()
        // From now on everything is asked for from time to time.
        tell('reset', {})
        // Not at once: a page that is being left gets this error, too.
        setTimeout(() => void readSession(), 500)
        retry = setTimeout(open, 10_000)
    }
    for (const name of names) {
        opened.addEventListener(name, (event: Event) => {
            // The browser's own event `open` carries no data, the node's does.
            if (!(event instanceof MessageEvent)) return
            const data = JSON.parse(String(event.data)) as EventData
            if (name === 'open' && typeof data.version === 'string') {
                nodeVersion.value = data.version
            }
            tell(name, data)
            if (name === 'topic' && data.action === 'deleted') tell('erased', data)
        })
    }
}

/** Follows events while the page is seen. A browser has six connections to a
 * host: a hidden page gives its own back after half a minute. */
export function followEvents(): void {
    document.addEventListener('visibilitychange', () => {
        clearTimeout(hiding)
        if (document.hidden) {
            hiding = setTimeout(close, 30_000)
        } else if (source === undefined) {
            open()
            tell('reset', {})
        }
    })
    // No timer runs in the back-forward cache. A page that comes back from there becomes visible.
    window.addEventListener('pagehide', close)
    effect(() => {
        if (signedOut.value || otherAccount.value) close()
        else open()
    })
    window.addEventListener('online', () => {
        lostSince.value = undefined
        close()
        open()
        tell('reset', {})
    })
}
