/* A duration, size or date is read as it is written, or refused. Whatever the page prints can be typed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

const { bytes, duration, moment, parse, readAgo, readBytes, readNext, readSpan, setting } = await load('words/when.ts', 'words/duration.ts', 'words/number.ts', 'words/search.ts')
const now = new Date('2027-01-10T12:00:00Z')
const utc = { utc: true }

test('a printed duration is read again, also in a search', () => {
    for (let seconds = 1; seconds < 1e9; seconds = Math.ceil(seconds * 1.7)) {
        assert.equal(readAgo(setting(seconds)), seconds * 1000, setting(seconds))
        const from = new Date(now - seconds * 1000).toISOString()
        assert.deepEqual(parse(`last:${setting(seconds)} ada`, now, utc).parameters, [['received_from', from], ['q', 'ada']])
    }
    for (const ms of [41, 1500]) assert.equal(readAgo(duration(ms)), ms)
})

test('a printed moment is read again, also in a search', () => {
    for (const zone of [utc, { utc: false }]) {
        for (let seconds = 1; seconds < 1e9; seconds = Math.ceil(seconds * 2.3)) {
            for (const at of [new Date(now - seconds * 1000), new Date(+now + (86_400 + seconds) * 1000)]) {
                const text = moment(at, now, zone)
                assert.equal(moment((at > now ? readNext(text, now, zone) : readSpan(text, now, zone)?.from) ?? now, now, zone), text)
                assert.deepEqual(parse(`since:${text}`, now, zone).parameters, [['received_from', readSpan(text, now, zone).from.toISOString()]])
            }
        }
    }
})

test('a unit may have capitals', () => {
    assert.deepEqual(['30S', '5 Min', '2H', '7 Days'].map(readAgo), [30_000, 300_000, 7_200_000, 604_800_000])
})

test('a printed size is read again', () => {
    for (let size = 1; size < 2 ** 52; size *= 7) assert.equal(bytes(readBytes(bytes(size))), bytes(size))
})

test('what could mean something else is refused', () => {
    for (const text of ['3M', '1.000s', '3 months', '1h30', 'h', '']) assert.equal(readAgo(text), undefined, text)
    for (const text of ['1.000', '1.5 B']) assert.equal(readBytes(text), undefined, text)
    for (const text of ['2027-02-30T10:00:00Z', '2027-04-31T10:00+02:00', '2027-02-03T24:00:00Z', '30 Feb 2027', 'Mon 15 Dec', 'Sat 9 Jan 10:00']) {
        assert.equal(readNext(text, now, utc), undefined, text)
    }
})
