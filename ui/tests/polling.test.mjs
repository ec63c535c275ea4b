/* How often a page asks, on a clock that the test moves: no browser is needed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

globalThis.document = { baseURI: '/', hidden: false }
globalThis.BroadcastChannel = class {}
globalThis.localStorage = { getItem: () => null }
const { outdated, Resource, session } = await load('state/resource.ts', 'state/session.ts', 'state/connection.ts')
session.value = { role: 'admin' }

/** Each request also sets this timer, to notice a node that does not answer. */
const silenceMs = 3000

/** Gives the wait that follows each answer, and whether the data then counts as old. An answer is its status and how long it takes. */
async function waitsAfter(t, answers) {
    let now = 0
    let answer
    const waits = []
    t.mock.method(globalThis.performance, 'now', () => now)
    t.mock.method(globalThis, 'setTimeout', (_call, ms) => ms === silenceMs || waits.push(ms))
    t.mock.method(globalThis, 'clearTimeout', () => undefined)
    t.mock.method(globalThis, 'fetch', async () => {
        now += answer.ms
        return new globalThis.Response('{}', { status: answer.status })
    })
    const resource = new Resource('api/topics', {}, false, () => undefined)
    t.mock.method(resource, 'refresh', async () => undefined, { times: 1 })
    const stop = resource.watch({})
    for (answer of answers) await resource.refresh()
    const isOutdated = outdated.value.has(resource)
    const planned = [...waits]
    stop()
    assert.equal(outdated.value.size, 0)
    return { waits: planned, isOutdated }
}

test('a list keeps all rows that have no id, as links and tokens', async (t) => {
    const pages = [
        { data: [{ name: 'a' }, { name: 'b' }], next_cursor: 'k' },
        { data: [{ name: 'c' }], next_cursor: null },
    ]
    t.mock.method(globalThis, 'fetch', async () => globalThis.Response.json(pages.shift()))
    const { askList } = await load('api/request.ts')
    const names = (await askList('api/tokens', {}, Infinity)).value.data.map((row) => row.name)
    assert.deepEqual(names, ['a', 'b', 'c'])
})

const slow = { status: 200, ms: 200 }

test('three slow answers in a row make a page ask less often, until a fast one', async (t) => {
    const { waits } = await waitsAfter(t, [slow, slow, slow, { status: 200, ms: 1 }])
    assert.deepEqual(waits, [2000, 2000, 10_000, 2000])
})

test('a quick refusal does not count as a fast answer', async (t) => {
    const { waits } = await waitsAfter(t, [slow, slow, slow, { status: 503, ms: 1 }, slow])
    assert.deepEqual(waits, [2000, 2000, 10_000, 1000, 10_000])
})

test('data counts as old exactly if its request has failed, or the next is over five seconds away', async (t) => {
    const kinds = [slow, { status: 200, ms: 1 }, { status: 503, ms: 1 }]
    for (let number = 0; number < kinds.length ** 4; number++) {
        const answers = [slow, ...[0, 1, 2, 3].map((digit) => kinds[Math.floor(number / 3 ** digit) % 3])]
        const { waits, isOutdated } = await waitsAfter(t, answers)
        t.mock.restoreAll()
        assert.equal(isOutdated, answers.at(-1).status !== 200 || waits.at(-1) > 5000, JSON.stringify(answers))
    }
})
