/* Requests to the node that serves the page. */
import { signal } from '@preact/signals'
import { learnTime, now } from '../state/clock.ts'
import { lostSince, otherAccount, sessionChecks, shownAccount, signedOut } from '../state/connection.ts'
import { filtersAsText, writeJson } from '../words/json.ts'
import { Problem, problemOf } from './problem.ts'
import type { Page } from './schema.ts'

export type Query = Record<string, string | number | boolean | string[] | null | undefined>

export interface Asked {
    method?: 'GET' | 'POST' | 'PATCH' | 'DELETE'
    query?: Query
    body?: unknown
    /** A body that is JSON already, sent as it is. */
    json?: string
    headers?: Record<string, string>
    /** The caller shows the answer's warnings itself. */
    quiet?: boolean
}

export interface Answer<T> {
    value: T
    /** The answer as it came: numbers keep all their digits. */
    text: string
    headers: Headers
}

export interface Warning {
    pointer: string
    detail: string
}

/** What the page has to say about the last change. */
export const warnings = signal<Warning[]>([])

const patienceMs = 40_000
/** Every page probes its node every two seconds, so one slow answer makes no such silence. */
const silenceMs = 3000
let answers = 0

/** Reports a lost connection unless some answer comes soon. A frozen node lets no request fail. */
function expectAnswer(): void {
    const [before, since] = [answers, now.peek()]
    setTimeout(() => {
        if (answers === before) lostSince.value ??= since
    }, silenceMs)
}

/** Puts parameters of the same name together. */
export function gather(parameters: Iterable<[string, string]>): Query {
    const values = new Map<string, string[]>()
    for (const [name, value] of parameters) values.set(name, [...(values.get(name) ?? []), value])
    return Object.fromEntries(values)
}

/** Writes a query string with its "?"; leaves out what is empty. */
export function queryText(query: Query = {}): string {
    const written = new URLSearchParams()
    for (const [name, value] of Object.entries(query)) {
        if (value === null || value === undefined || value === '') continue
        for (const one of Array.isArray(value) ? value : [String(value)]) {
            written.append(name, one)
        }
    }
    const text = written.toString()
    return text === '' ? '' : `?${text}`
}

/** Takes one object out of its `data`; lists have more members beside it. */
function unwrap(value: unknown): unknown {
    if (typeof value !== 'object' || value === null || !('data' in value)) return value
    const alone = Object.keys(value).every((name) => name === 'data' || name === 'warnings')
    return alone && !Array.isArray(value.data) ? value.data : value
}

/** Sends a request and gives the answer with its text and headers.
 * @throws Problem */
export async function askWhole<T>(path: string, asked: Asked = {}): Promise<Answer<T>> {
    const body = asked.json ?? (asked.body === undefined ? null : writeJson(asked.body))
    const checks = sessionChecks.peek()
    const account = shownAccount.peek()
    let answer: Response
    let text: string
    expectAnswer()
    try {
        answer = await fetch(path + queryText(asked.query), {
            method: asked.method ?? 'GET',
            headers: {
                accept: 'application/json',
                // Without it a 401 over plain HTTP makes the browser ask for a password.
                'x-requested-with': 'fetch',
                // Another tab may have replaced the cookie, unknown to this one.
                ...(account === undefined ? {} : { 'postoffice-token-topics': account }),
                ...(body === null ? {} : { 'content-type': 'application/json' }),
                ...asked.headers,
            },
            body,
            signal: AbortSignal.timeout(patienceMs),
        })
        text = await answer.text()
    } catch {
        throw new Problem(0, 'no_connection', 'There was no response.')
    }
    learnTime(answer.headers.get('date'))
    const json = answer.headers.get('content-type')?.includes('json') === true
    // A proxy answers so for a node that is gone.
    if (json || ![502, 504].includes(answer.status)) {
        answers++
        lostSince.value = undefined
    }
    if (!answer.ok) {
        if (answer.status === 401 && path !== 'api/session') {
            if (checks !== sessionChecks.peek()) return askWhole(path, asked)
            signedOut.value = true
        }
        const problem = problemOf(answer.status, text, answer.headers.get('x-request-id') ?? undefined)
        if (problem.code === 'other_token' && checks === sessionChecks.peek()) otherAccount.value = true
        throw problem
    }
    const detail = answer.headers.get('postoffice-warning')
    if (detail !== null) warnings.value = [{ pointer: '', detail }]
    const exact = /^api\/(publishers|audit)/.test(path) ? filtersAsText(text) : text
    if (!json || text === '') return { value: text as T, text, headers: answer.headers }
    const whole = JSON.parse(exact) as { warnings?: Warning[] }
    if (body !== null && asked.quiet !== true) warnings.value = whole.warnings ?? []
    return { value: unwrap(whole) as T, text, headers: answer.headers }
}

/** Sends a request and gives what the answer says.
 * @throws Problem */
export async function ask<T>(path: string, asked: Asked = {}): Promise<T> {
    return (await askWhole<T>(path, asked)).value
}

const pageMost = 1000

/** Reads a list until it has `limit` rows or ends. A page of the API may be short, or even
 * empty, and still have a cursor. A row with an `id` that comes again replaces the earlier one.
 * @throws Problem */
export async function askList<T extends Page<{ id?: unknown }>>(
    path: string,
    query: Query,
    limit: number,
): Promise<Answer<T>> {
    const rows = new Map<unknown, { id?: unknown }>()
    let cursor = query.cursor
    for (;;) {
        const answer = await askWhole<T>(path, {
            query: { ...query, cursor, limit: Math.min(pageMost, limit - rows.size) },
        })
        for (const row of answer.value.data) rows.set(row.id ?? row, row)
        cursor = answer.value.next_cursor
        if (cursor === null || rows.size >= limit) {
            return { ...answer, value: { ...answer.value, data: [...rows.values()] } }
        }
    }
}

/** Makes an idempotency key that nobody else has. randomUUID needs TLS, this does not. */
export function newKey(): string {
    return [...crypto.getRandomValues(new Uint8Array(16))]
        .map((byte) => byte.toString(16).padStart(2, '0'))
        .join('')
}
