/* What the page keeps of messages goes with an erasure, wherever that was made: no browser is needed. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { load } from './source.mjs'

const stored = new Map([['searches', '["attr.email:ada@example.com"]']])
globalThis.localStorage = { getItem: (key) => stored.get(key) ?? null, setItem: (key, value) => stored.set(key, value), removeItem: (key) => stored.delete(key) }
globalThis.document = { baseURI: 'http://127.0.0.1/', hidden: false, addEventListener: () => undefined }
globalThis.window = { addEventListener: () => undefined }
globalThis.history = { state: 0 }
globalThis.location = new URL('http://127.0.0.1/')
globalThis.BroadcastChannel = class {}
const sources = []
globalThis.EventSource = class extends globalThis.EventTarget {
    static CLOSED = 2
    constructor() {
        super()
        sources.push(this)
    }
}
const modules = ['state/found.ts', 'state/history.ts', 'state/session.ts', 'api/events.ts']
const { followEvents, lastSearches, rememberSearch, Search, session } = await load(...modules)
session.value = { role: 'admin' }
followEvents()
const [source] = sources

const tell = (name, data) => source.dispatchEvent(new globalThis.MessageEvent(name, { data: JSON.stringify(data) }))
const erasures = {
    'an erasure': () => tell('erased', { topic: 'people' }),
    'the deletion of a topic': () => tell('topic', { topic: 'people', action: 'deleted' }),
}
const gaps = { 'missed events': () => tell('reset', {}), 'a broken stream': () => source.onerror() }

for (const [name, happen] of Object.entries({ ...erasures, ...gaps })) {
    test(`earlier searches are never stored, and go with ${name}`, () => {
        source.onopen()
        rememberSearch('key:ada')
        assert.deepEqual([lastSearches(), [...stored]], [['key:ada'], []])
        happen()
        assert.deepEqual(lastSearches(), [])
    })
}

/** Shows two rows. `compare` lets the node answer with only the second. */
async function list(t) {
    const row = (id, name) => ({ id, topic: 'people', preview: name, key: name, attributes: { name }, deliveries: [{ last_error: { text: name } }] })
    let data = [row(2, 'ada'), row(1, 'grace')]
    t.mock.method(globalThis, 'setTimeout', () => 0)
    t.mock.method(globalThis, 'fetch', async () => globalThis.Response.json({ data, next_cursor: null, complete: true }))
    source.onopen()
    const search = new Search({})
    search.listen()
    t.after(() => search.stop())
    await search.look()
    const compare = () => {
        data = data.slice(-1)
        return search.again()
    }
    return { search, compare, names: () => [...new Set(JSON.stringify(search.rows.value).match(/ada|grace/g))] }
}

for (const [name, happen] of Object.entries(erasures)) {
    test(`with ${name} a list does not wait for its search`, async (t) => {
        const { compare, names } = await list(t)
        happen()
        assert.deepEqual(names(), [])
        await compare()
        assert.deepEqual(names(), ['grace'])
    })
}

for (const [name, happen] of Object.entries(gaps)) {
    test(`after ${name} a row that no longer matches may have been erased`, async (t) => {
        const { compare, names } = await list(t)
        happen()
        await compare()
        assert.deepEqual(names(), ['grace'])
    })
}

test('a row that has only changed its state keeps its content', async (t) => {
    const { search, compare } = await list(t)
    const before = search.rows.value
    tell('erased', { topic: 'other' })
    await compare()
    assert.deepEqual([search.rows.value, [...search.gone.value]], [before, [2]])
})
