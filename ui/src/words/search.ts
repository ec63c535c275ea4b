/* The language of the search box: words and qualifiers, each of which is one
 * parameter of GET /api/messages. Text in, parameters out, and back. */
import type { Zone } from './duration.ts'
import { readAgo, readSpan, reversal, typedMoment } from './when.ts'

export interface Token {
    /** Where it stands in the text. */
    start: number
    end: number
    /** undefined: a word of the payload. */
    name: string | undefined
    value: string
    /** It stands in quotes: text, not a public id. */
    quoted: boolean
}

export interface Fault {
    token: Token
    detail: string
}

export interface Parsed {
    parameters: [string, string][]
    faults: Fault[]
    /** The message to open. A bare number is none: it may as well be that of an order. */
    opens: string | undefined
    /** A publisher by its name: the API wants its id. */
    publisherNamed: string | undefined
}

export const states: Record<string, string> = {
    dead: 'a dead letter: kept, but no longer retried',
    ambiguous: 'may or may not have arrived',
    pending: 'waits for its first attempt',
    retrying: 'failed and is tried again',
    undelivered: 'pending, retrying, ambiguous or dead',
    scheduled: 'will be sent later',
    delivered: 'accepted by the target',
    discarded: 'dropped without being delivered',
    filtered: 'excluded by a filter, or superseded by a later message',
}

/** The other words that the lists have for states. */
const shownStates = new Map([
    ['waiting', 'pending'],
    ['failed', 'dead'],
    ['unconfirmed', 'ambiguous'],
])

/** What `undelivered` stands for. */
const undelivered = ['pending', 'retrying', 'ambiguous', 'dead']

export const qualifiers: Record<string, string> = {
    id: 'the message with this id',
    topic: 'of this topic',
    publisher: 'sent by this publisher: its id, or a part of its name',
    state: 'with a delivery in this state',
    type: 'with this event type',
    key: 'with this ordering key',
    site: 'sent by this site',
    'origin-id': 'with this public id at its site',
    status: 'last failed with this status, such as 503',
    class: 'last failed with this kind of error, such as timeout',
    since: 'received from then on: 17:05, tuesday, 2026-12-15',
    until: 'received until then',
    on: 'received on that day',
    last: 'received in the last: 2h, 30min, 3d',
    'done-since': 'finished from then on',
    'done-until': 'finished until then',
    'attr.': 'with this attribute: attr.kind:paid',
    '/': 'with this value in the payload: /customer/id:3',
}

const plain = new Set(['topic', 'key', 'site', 'status', 'class'])
const repeatable = new Set(['state'])

/** Splits the text. Quotes keep blanks in a value, and a backslash keeps any character in a name: /first\ name:"Ada L". */
export function tokens(text: string): Token[] {
    const found: Token[] = []
    const name = String.raw`([a-z][a-z-]*|attr\.(?:[^\s:"\\]|\\.)+|/(?:[^\s:"\\]|\\.)*)`
    const pattern = new RegExp(String.raw`${name}:(?=\s|$)|(?:${name}:)?("(?:[^"\\]|\\.)*"(?=\s|$)|"[^"]*$|\S+)`, 'gs')
    for (const match of text.matchAll(pattern)) {
        const raw = match[3] ?? ''
        const quoted = /^"(?:[^"\\]|\\.)*"$/.test(raw)
        const value = quoted
            ? raw.slice(1, -1).replace(/\\(["\\])/g, '$1')
            : raw.replace(/^"(?=[^"]*$)/, '')
        found.push({
            start: match.index,
            end: match.index + match[0].length,
            name: (match[1] ?? match[2])?.replace(/\\(.)/gs, '$1'),
            value,
            quoted,
        })
    }
    return found
}

type Times = Map<string, Date>

const timed = new Set(['since', 'until', 'on', 'done-since', 'done-until'])

/** The most words of a time, as in "Tue 15 Dec 2026 17:05", or of a duration. */
const timeWordsMax = 8

/** Puts the words of a time or duration together: since:yesterday 12:00, last:7 days. */
function joinTimes(all: Token[], now: Date, zone: Zone): Token[] {
    const joined: Token[] = []
    for (let at = 0, first = all[0]; first !== undefined; first = all[++at]) {
        const { name = '', value: start } = first
        const valueOf = (words: Token[]): string => [start, ...words.map((one) => one.value)].join(' ')
        const reads = (words: Token[]): boolean =>
            words.every((one) => one.name === undefined && !one.quoted) &&
            (name === 'last' ? readAgo(valueOf(words)) : readSpan(valueOf(words), now, zone)) !== undefined
        const words = name === 'last' || timed.has(name) ? all.slice(at + 1, at + timeWordsMax) : []
        while (words.length > 0 && !reads(words)) words.pop()
        joined.push({ ...first, end: words.at(-1)?.end ?? first.end, value: valueOf(words) })
        at += words.length
    }
    return joined
}

/** Whether a name before a colon is a qualifier, not a word of the payload. */
export function isQualifier(name: string): boolean {
    return Object.hasOwn(qualifiers, name) || name.startsWith('attr.') || name.startsWith('/')
}

export const isPublicId = (text: string): boolean => /^msg_[a-z2-7]+$/.test(text)

/** Reads the id of a message, also with separators. */
export function messageId(text: string): string | undefined {
    const id = text.replace(/(?<=\d),(?=\d{3})/g, '')
    return /^\d{1,16}$/.test(id) || isPublicId(id) ? id : undefined
}

function readTime(token: Token, now: Date, zone: Zone, times: Times): string | undefined {
    if (token.name === 'last') {
        const ago = readAgo(token.value)
        if (ago === undefined) return 'Write it like 2h, 30min or 3d.'
        times.set('received_from', new Date(now.getTime() - ago))
        return undefined
    }
    const span = readSpan(token.value, now, zone)
    if (span === undefined) return 'Write a time like 17:05, tuesday or 2026-12-15.'
    // Both ends are inclusive for the API.
    const end = new Date(span.to.getTime() - 1)
    if (token.name === 'since' || token.name === 'on') times.set('received_from', span.from)
    if (token.name === 'until' || token.name === 'on') times.set('received_to', end)
    if (token.name === 'done-since') times.set('processed_from', span.from)
    if (token.name === 'done-until') times.set('processed_to', end)
    return undefined
}

/** Returns the words as they were typed, so that a pasted piece of JSON keeps its quotes. Only quotes
 * around all of it are taken away. */
function freeText(text: string, words: Token[]): string {
    const [only] = words
    if (words.length === 1 && only?.name === undefined && only?.quoted === true) return only.value
    const pieces = words.map((word, index) => {
        const between = text.slice(words[index - 1]?.end ?? word.start, word.start)
        return (between.trim() === '' ? between : ' ') + text.slice(word.start, word.end)
    })
    return pieces.join('')
}

/** Finds the id of a message. Beside other words, it is text of a payload. */
function idOf([only, ...others]: Token[]): string | undefined {
    if (only === undefined || others.length > 0) return undefined
    return only.name === 'id' || (only.name === undefined && !only.quoted && isPublicId(only.value)) ? messageId(only.value) : undefined
}

/** Reads what was typed. */
export function parse(text: string, now: Date, zone: Zone): Parsed {
    const parameters: [string, string][] = []
    const faults: Fault[] = []
    const words: Token[] = []
    const seen = new Set<string>()
    const times: Times = new Map()
    let publisherNamed: string | undefined
    const all = joinTimes(tokens(text), now, zone)
    for (const token of all) {
        const { name, value } = token
        const fault = (detail: string): void => {
            faults.push({ token, detail })
        }
        // A pasted string may hold anything, also what looks like a qualifier.
        const isInString = (text.slice(0, token.start).replace(/\\./g, '').split('"').length % 2 === 0) && text.includes('"', token.start)
        if (name === undefined || !isQualifier(name) || isInString) {
            words.push(token)
            continue
        }
        if (seen.has(name) && !repeatable.has(name)) {
            fault(`${name} is given twice.`)
            continue
        }
        seen.add(name)
        if (name.startsWith('attr.') || name.startsWith('/')) {
            if (value === '' && !token.quoted) fault(`${name} needs a value.`)
            else parameters.push([name.startsWith('/') ? `field.${name}` : name, value])
        } else if (value === '') fault(`${name} needs a value.`)
        else if (name === 'id') words.push(token)
        else if (name === 'type') parameters.push(['event_type', value])
        else if (name === 'status' && !/^\d+$/.test(value)) fault(`status is the HTTP status of a failure, such as 503. For the field of a payload, write /status:${quoted(value)}.`)
        else if (plain.has(name)) parameters.push([name, value])
        else if (name === 'origin-id') parameters.push(['origin_id', value])
        else if (name === 'publisher') {
            if (/^\d+$/.test(value)) parameters.push(['publisher', value])
            else publisherNamed = value
        } else if (name === 'state') {
            if (value === 'undelivered') {
                parameters.push(...undelivered.map((state): [string, string] => ['state', state]))
            } else if (Object.hasOwn(states, value) || shownStates.has(value)) parameters.push(['state', shownStates.get(value) ?? value])
            else fault(`There is no state ${value}.`)
        } else {
            const wrong = readTime(token, now, zone, times)
            if (wrong !== undefined) fault(wrong)
        }
    }
    const opens = idOf(words)
    if (opens !== undefined) return { parameters: [], faults, opens, publisherNamed: undefined }
    for (const [range, end] of [['received', 'until'], ['processed', 'done-until']]) {
        const detail = reversal(times.get(`${range}_from`), times.get(`${range}_to`), now, zone)
        const token = all.find(({ name }) => name === end) ?? all[0]
        if (detail !== '' && token !== undefined) faults.push({ token, detail })
    }
    for (const [name, at] of times) parameters.push([name, at.toISOString()])
    if (words.length > 0) parameters.push(['q', freeText(text, words)])
    return { parameters, faults, opens: undefined, publisherNamed }
}

const inQuotes = (value: string): string => `"${value.replace(/["\\]/g, '\\$&')}"`

/** Writes a value with quotes if it needs them. */
export function quoted(value: string): string {
    return /[\s"]|^$/.test(value) ? inQuotes(value) : value
}

/** Writes the name of a field or attribute as it is typed. */
export function escaped(name: string): string {
    return name.replace(/[\s:"\\]/g, '\\$&')
}

const timeNames: Record<string, string> = {
    received_from: 'since',
    received_to: 'until',
    processed_from: 'done-since',
    processed_to: 'done-until',
}

const otherParameters = new Set(['publisher', 'state', 'q', 'event_type', 'origin_id', 'order', 'consistency'])

/** Leaves out what others have added to a shared URL, such as utm_source. */
export function ownParameters(query: Iterable<[string, string]>): [string, string][] {
    return [...query].filter(([name]) => plain.has(name) || otherParameters.has(name) || Object.hasOwn(timeNames, name) || /^(attr|field)\./.test(name))
}

/** Writes parameters as they would be typed. */
export function write(parameters: Iterable<[string, string]>, now: Date, zone: Zone): string {
    const all = [...parameters]
    const given = all.filter(([name]) => name === 'state').map(([, value]) => value)
    const gathered = undelivered.every((state) => given.includes(state))
    const words = all.flatMap(([name, value]): string[] => {
        const time = timeNames[name]
        if (time !== undefined) {
            const at = new Date(value)
            if (Number.isNaN(at.getTime())) return [`${time}:${quoted(value)}`]
            // The end of a minute, day or second is typed as what it ends.
            const shown = name.endsWith('_to') && (at.getTime() + 1) % 60_000 === 0
                ? new Date(at.getTime() + 1 - 60_000)
                : at
            return [`${time}:${typedMoment(shown, now, zone)}`]
        }
        if (name === 'state' && gathered && undelivered.includes(value)) {
            return value === undelivered[0] ? ['state:undelivered'] : []
        }
        if (name.startsWith('field.')) return [`${escaped(name.slice(6))}:${quoted(value)}`]
        if (name === 'event_type') return [`type:${quoted(value)}`]
        if (name === 'origin_id') return [`origin-id:${quoted(value)}`]
        if (name === 'q') {
            // Without quotes it would open that message.
            if (isPublicId(value)) return [`"${value}"`]
            const staysSo = parse(`${value} key:"a b"`, now, zone).parameters.join('\n') === `key,a b\nq,${value}`
            return [staysSo && parse(value, now, zone).opens === undefined ? value : inQuotes(value)]
        }
        if (isQualifier(name)) {
            return [`${escaped(name)}:${quoted(value)}`]
        }
        return []
    })
    return words.join(' ')
}

/** Finds the token that is being typed. */
export function tokenAt(text: string, caret: number): Token {
    return (
        tokens(text).find((token) => token.start < caret && token.end >= caret) ?? {
            start: caret,
            end: caret,
            name: undefined,
            value: '',
            quoted: false,
        }
    )
}
