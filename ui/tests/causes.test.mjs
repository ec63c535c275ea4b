/* The pages name only the causes that the API's data proves: no browser is needed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

const zone = { utc: true }
const now = new Date('2026-12-18T10:20:00Z')
const then = '2026-12-18T09:00:00.000Z'
const counts = { backlog: 0, scheduled: 0, dead: 0, ambiguous: 0, discarded: 0, delivered: 0, filtered: 0 }
const idle = { ...counts, diagnosis: null, last_error: null, last_delivered_at: null, filter: null, collapse_seconds: null, ordering: 'key', created_at: then, updated_at: then }

const { verdict } = await load('words/verdict.ts')

function said(publisher) {
    const { title, text } = verdict({ ...idle, ...publisher }, now, zone, false)
    return `${title}. ${text}`
}

test('a discarded backlog is named', () => {
    assert.match(said({ discarded: 12 }), /12 messages were discarded/)
})

test('only a publisher that no message has reached has had none to deliver', () => {
    assert.match(said({}), /no messages to deliver yet/)
    for (const name of Object.keys(counts)) {
        for (const collapse_seconds of [null, 5]) assert.doesNotMatch(said({ [name]: 3, collapse_seconds }), /no messages to deliver yet/, name)
    }
})

test('the filter is blamed only if nothing can have superseded a message', () => {
    const collapsing = { filter: '{}', collapse_seconds: 5, filtered: 39 }
    assert.match(said(collapsing), /The filter has excluded every message/)
    assert.match(said({ ...collapsing, backlog: 1 }), /gathering/)
    const delivering = { ...collapsing, delivered: 1, last_delivered_at: then }
    const turnedOff = { ...delivering, collapse_seconds: null, updated_at: now.toISOString() }
    for (const one of [{ ...collapsing, backlog: 1 }, { ...collapsing, discarded: 1 }, delivering, turnedOff]) assert.doesNotMatch(said(one), /filter/)
})

test('a count of filtered messages names both causes unless the settings rule one out', async () => {
    const { filteredFor } = await load('words/skipped.ts')
    const of = (publisher) => filteredFor({ ...idle, delivered: 1, filtered: 1, ...publisher })
    assert.equal(of({ filter: '{}' }), 'excluded by the filter')
    assert.equal(of({ collapse_seconds: 5 }), 'superseded')
    assert.equal(of({ filter: '{}', collapse_seconds: 5 }), 'excluded or superseded')
    assert.equal(of({ updated_at: now.toISOString() }), 'excluded or superseded')
})

test('an error names its field once, and options as the form does', async () => {
    const { problemOf, labelled, publisherOptions, inPortal, reworded } = await load('api/problem.ts', 'words/sentence.ts', 'pages/options.ts', 'words/portal.ts')
    const body = { detail: 'topic: is invalid: it does not exist', errors: [{ pointer: '/topic', detail: 'is invalid: it does not exist' }] }
    assert.equal(problemOf(400, JSON.stringify(body)).message, 'Topic: It does not exist.')
    assert.equal(labelled('Needs the ordering key or strict.', publisherOptions), 'Needs “Order” set to “By key” or “Strict”.')
    assert.equal(labelled('"max_attempts" is no /max_attempts', publisherOptions), '"max_attempts" is no /max_attempts')
    inPortal.value = true
    assert.equal(reworded('Add it to dead_statuses.'), 'Add it to “Statuses that make a failed delivery at once”.')
})

test('a test’s payload gets the chosen type, and keeps all else', async () => {
    const { withEventType } = await load('words/event-types.ts')
    assert.equal(withEventType('{"a": "a", "event": "a", "id": 202612180000048117}', 'a', 'b"'), '{"a": "b\\"", "event": "b\\"", "id": 202612180000048117}')
    assert.equal(withEventType('{"type":"x","id":202612180000048117}', 'a', 'b'), '{"type":"b","id":202612180000048117}')
    assert.equal(withEventType('{"type":"a","id":1}', 'a', ''), '{"id":1}')
    for (const payload of ['[1]', '{"cut', '']) assert.equal(withEventType(payload, 'a', 'b'), payload)
})
