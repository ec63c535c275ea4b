/* Whatever a list shows can be typed into its search: no browser is needed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

const zone = { utc: true }
const now = new Date('2026-12-18T10:20:00Z')
const { parse, write, selectionOf } = await load('words/search.ts', 'words/selection.ts')

test('an id opens its message, also beside qualifiers', () => {
    assert.equal(parse('topic:orders id:575', now, zone).opens, '575')
    assert.equal(parse('msg_abc topic:orders state:dead', now, zone).opens, 'msg_abc')
    assert.deepEqual(parse('order id:575', now, zone).parameters, [['q', 'order id:575']])
})

test('type: searches by the type, which a replay cannot select', () => {
    const { parameters } = parse('type:order.paid', now, zone)
    assert.deepEqual(parameters, [['event_type', 'order.paid']])
    assert.equal(typeof selectionOf(parameters), 'string')
})

test('a state is found by its word in the legend, also in the portal', () => {
    for (const [word, state] of [['waiting', 'pending'], ['failed', 'dead'], ['unconfirmed', 'ambiguous']]) {
        assert.deepEqual(parse(`state:${word}`, now, zone).parameters, [['state', state]])
    }
})

test('any field, attribute or type is read as it was written', () => {
    let seed = 158
    const random = (limit) => (seed = (seed * 48271) % 2147483647) % limit
    const letters = ['a', 'ß', ' ', ':', '"', '\\', '/', '.', '\t']
    const text = (least) => Array.from({ length: least + random(5) }, () => letters[random(letters.length)]).join('')
    for (let round = 0; round < 2000; round++) {
        const pairs = [['topic', 'orders'], [`field./${text(0)}`, text(0)], [`attr.${text(1)}`, text(0)], ['event_type', text(1)]]
        const typed = write(pairs, now, zone)
        const { parameters, faults } = parse(typed, now, zone)
        assert.deepEqual([parameters, faults], [pairs, []], typed)
    }
})

test('a reversed range is refused, with its ends as they were understood', () => {
    for (const text of ['since:10:00 until:11:00', 'done-since:10:00 done-until:11:00']) {
        const details = parse(text, now, zone).faults.map(({ detail }) => detail)
        assert.deepEqual(details, ['The range would begin today at 10:00 UTC, but end on Thu 17 Dec at 11:00:59 UTC.'])
    }
    assert.deepEqual(parse('since:10:00 until:10:00', now, zone).faults, [])
})
