/* A number or a time says no more than the page knows: no browser is needed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

const zone = { utc: true }
const friday = new Date('2026-12-18T15:20:00Z')

test('a backlog that a filter has not examined is "up to" so many, wherever it is named', async () => {
    const { amount, losses, publisherRemovals, verdict } = await load('words/troubles.ts', 'words/losses.ts', 'words/removals.ts', 'words/verdict.ts')
    const paused = { cause: 'paused', text: '', advice: '', detail: null }
    for (const unexamined of [0, 135]) {
        const one = { backlog: 155, unexamined, scheduled: 0, dead: 0, ambiguous: 0, discarded: 0, filtered: 0, last_error: null, last_delivered_at: null, state_since: null, paused_by: null }
        for (const text of [
            amount({ kind: 'publisher_stuck', messages: 155, unexamined }),
            losses(one),
            publisherRemovals(one, { collapse_seconds: 5 }),
            publisherRemovals(one, { dead_letter_seconds: 5, expire_after_seconds: 5 }),
            ...[null, paused].map((diagnosis) => verdict({ ...one, diagnosis }, friday, zone, false).text),
        ]) {
            assert.match(text, /155/)
            assert.equal(/up to 155/i.test(text), unexamined > 0, text)
        }
    }
})

test('a topic is deleted with its scheduled messages, their deliveries and its inbox', async () => {
    const { topicLosses } = await load('words/losses.ts')
    const text = topicLosses({ messages: 0, scheduled: 5, publishers: 3, inbox: 'github' }, { backlog: 0, dead: 0, ambiguous: 0 })
    assert.match(text, /^5 messages and 3 publishers .* 15 scheduled\. Its inbox and the signing secret/)
})

test('a backlog grows or shrinks only if it still does', async () => {
    const { trend } = await load('words/trend.ts')
    const of = (size) => {
        const points = Array.from({ length: 120 }, (_, second) => ({ backlog: size(second) }))
        return trend(points.at(-1).backlog, { points, step_seconds: 1 }).words
    }
    assert.equal(of((second) => (second < 90 ? 0 : 84)), 'steady')
    assert.equal(of((second) => (second < 115 ? 500 : 0)), '')
    assert.equal(of((second) => 2 * second), 'growing by 2/s')
    assert.equal(of((second) => 900 - 3 * second), 'shrinking by 3/s')
})

test('each state of a delivery has a shape of its own', async () => {
    const shapes = Object.values((await load('parts/mark.tsx')).deliveryMarks).map(([shape]) => shape)
    assert.equal(new Set(shapes).size, shapes.length)
})

test('another sender needs another secret, and stored webhooks may lose their type', async () => {
    const { inboxChange, needsNewSecret } = await load('words/inbox.ts')
    const github = { inbox: 'github', messages: 3 }
    assert.match(inboxChange(github, { inbox: 'stripe' }), /lose their event type/)
    assert.equal(inboxChange(github, { inbox_secret: 'new' }), undefined)
    const changes = [{ inbox: 'stripe' }, { inbox: 'stripe', inbox_secret: 'new' }, { inbox: 'token' }, { inbox: null }, {}]
    assert.deepEqual(changes.map((one) => needsNewSecret(github, one)), [true, false, false, false, false])
})

test('a setting is shown without rounding', async () => {
    const { setting } = await load('words/duration.ts')
    assert.deepEqual([252 * 3600, 86_461, 600, 0].map((seconds) => setting(seconds).replace(/\s/g, ' ')), ['10 days 12 h', '1 day 1 min 1 s', '10 min', '0 s'])
})

test('a weekday, tomorrow and each example are times to come', async () => {
    const { nextExamples, readNext } = await load('words/when.ts')
    assert.equal(readNext('friday 09:00', friday, zone)?.toISOString(), '2026-12-25T09:00:00.000Z')
    assert.equal(readNext('friday 17:00', friday, zone).toISOString(), '2026-12-18T17:00:00.000Z')
    assert.equal(readNext('today 09:00', friday, zone), undefined)
    for (let hours = 0; hours < 20_000; hours += 37) {
        const now = new Date(friday.getTime() + hours * 3_600_000)
        for (const text of [...nextExamples(now, zone).split(/, | or /), 'monday 09:00', 'friday']) assert.ok(readNext(text, now, zone) > now, text)
    }
})

test('status: points to the field of a payload', async () => {
    const { parse } = await load('words/search.ts')
    assert.match(parse('status:paid', friday, zone).faults[0]?.detail ?? '', /write \/status:paid/)
    assert.deepEqual(parse('status:503', friday, zone).faults, [])
})

test('a filter may yet exclude scheduled messages', async () => {
    const { losses, verdict } = await load('words/losses.ts', 'words/verdict.ts')
    for (const filter of [null, '{"attributes":{"type":"paid"}}']) {
        const one = { filter, backlog: 0, scheduled: 3, dead: 0, ambiguous: 0, discarded: 0, filtered: 0, last_error: null, last_delivered_at: null, diagnosis: null }
        for (const text of [losses(one), verdict(one, friday, zone, false).text]) assert.equal(/up to 3/i.test(text), filter !== null, text)
    }
})
