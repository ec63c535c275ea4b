/* Every list, with no rows, with several, and with more than a page: each thing is in exactly one row.
 * A subject has a cluster of its own, to which `add` gives the things n1, n2 and so on. All together take a
 * minute, so some are left to `scripts/test --nightly`. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { open, says, settled, startCluster } from '../world.mjs'

const several = 3
const isNightly = 'POSTOFFICE_TEST_DEFAULTS' in process.env
const table = (name) => `table[aria-label="${name}"] > tbody > tr`
const section = (name) => `section[aria-labelledby="${name}"] > :is(table, .loaded) tbody > tr`
const post = ({ cluster }, path, body = {}) => cluster.api('POST', `/api/${path}`, body)
const publisher = (at, path, more) => post(at, 'publishers', { topic: 't', target: `${at.receiver.url}/${path}`, ...more })

async function topicWithMessage(at) {
    await post(at, 'topics', { name: 't' })
    await post(at, 'messages', { topic: 't', payload: 0 })
}

async function topicWithPublisher(at) {
    await post(at, 'topics', { name: 't' })
    await publisher(at, 'hook', { max_attempts: 1, max_in_flight: 1 })
}

/* A list has:
 *   rows    a selector
 *   none    what it says without rows; null: nothing
 *   size    the rows of a page
 *   more    the button that adds the next page; next: the one that replaces it, and back: the way back
 *   rest    for a list that ends after a page: what it says of the others; null: nothing
 *   number  finds the number of a row's thing; null: rows are only counted
 *   others  rows that are there without any thing */
const subjects = {
    topics: {
        nightly: true,
        most: 1001,
        add: (at, n) => post(at, 'topics', { name: `n${n}` }),
        lists: [{ address: 'topics', rows: table('Topics'), none: 'No topics yet.', size: 1000, more: 'Show more' }],
    },
    tokens: {
        most: 101,
        add: async (at, n) => {
            const { token } = await post(at, 'tokens', { name: `n${n}`, role: 'admin' })
            if (n > 1) return
            at.cluster.token = token
            await at.page.request.post('/api/session', { data: { token } })
        },
        lists: [{ address: 'tokens', rows: table('Tokens'), none: 'There are no tokens yet.', size: 100, next: 'Next 100', back: 'From the start' }],
    },
    'publishers with a dead letter': {
        most: 101,
        begin: topicWithMessage,
        add: (at, n) => {
            at.receiver.answer(`/n${n}`, 422)
            return publisher(at, `n${n}`, { max_attempts: 1 })
        },
        lists: [
            { address: 'dead', rows: 'main tbody > tr', none: 'There are no dead letters.', size: 100, more: 'Show more' },
            { address: 'publishers?sort=id', rows: table('Publishers'), none: 'No publishers yet.', size: 100, next: 'Next 100', back: 'From the start' },
            { address: 'topics/t', rows: table('Publishers'), none: 'No publishers yet.', size: 100, rest: 'All 101 publishers' },
            { address: 'messages/1', rows: 'article.delivery', none: 'No publisher has this message' },
            { address: 'audit', rows: 'main tbody > tr', others: 1, number: /publisher\/(\d+)/, size: 50, next: 'Older ones', back: 'The newest' },
            { address: '', rows: table('What changed'), others: 2, size: 12, rest: 'Audit' },
        ],
        ready: async ({ cluster }, n) => (await cluster.api('GET', '/api/publishers?limit=1')).totals.dead === n,
    },
    'paused publishers': {
        nightly: true,
        most: 101,
        begin: topicWithMessage,
        add: (at, n) => publisher(at, '', { target: `http://n${n}.invalid/`, active: false }),
        lists: [{ address: '', rows: 'li[data-kind=publisher_paused]', none: null, number: null, size: 5, rest: 'And 96 more like this.' }],
    },
    'publishers with an ambiguous delivery': {
        nightly: true,
        most: 101,
        begin: topicWithMessage,
        add: (at, n) => {
            at.receiver.answer(`/n${n}`, 200, '', { after: new Promise(() => {}) })
            return publisher(at, `n${n}`, { guarantee: 'at_most_once', seconds_timeout: 1 })
        },
        lists: [
            { address: 'dead', rows: section('doubt'), none: 'There are no dead letters.', size: 100, more: 'Show more' },
        ],
        ready: async ({ cluster }, n) => (await cluster.api('GET', '/api/publishers?limit=1')).totals.ambiguous === n,
    },
    messages: {
        most: 101,
        begin: topicWithPublisher,
        add: (at, n) => post(at, 'messages', { topic: 't', payload: `n${n}` }),
        lists: [
            { address: 'messages', rows: table('Messages'), none: 'No message has been published yet', size: 50, more: 'Show more' },
            { address: 'publishers/1/messages', rows: table('Messages'), none: 'Nothing found.', size: 50, more: 'Show more' },
        ],
    },
    replays: {
        most: 51,
        begin: topicWithPublisher,
        add: (at, n) => post(at, 'publishers/1/replay', { key: `n${n}` }),
        lists: [{ address: 'replays', rows: 'main tbody > tr', none: 'There are no replays yet.', size: 50, next: 'Older ones', back: 'The newest' }],
    },
    'changes of a publisher': {
        nightly: true,
        most: 51,
        begin: topicWithPublisher,
        add: (at, n) => at.cluster.api('PATCH', '/api/publishers/1', { description: `n${n}` }),
        lists: [
            { address: 'publishers/1/changes', rows: 'main tbody > tr', others: 1, number: null, size: 50, next: 'Older ones', back: 'The newest' },
            { address: 'publishers/1', rows: section('lately'), others: 1, number: null, size: 8, rest: 'Recent changes' },
        ],
    },
    // The node tells 32 kinds apart.
    'causes of failure': {
        nightly: true,
        most: 32,
        begin: async (at) => {
            at.receiver.answers.set('/hook', (body) => ({ status: body === '0' ? 200 : 451 + Number(body), text: `n${body}` }))
            await topicWithPublisher(at)
        },
        // What gets through in between keeps the circuit closed.
        add: (at, n) => post(at, 'bulk_messages', { topic: 't', payload: [n, 0] }),
        lists: [
            { address: 'publishers/1', rows: section('errors'), none: 'There were no errors.' },
            { address: 'dead', rows: 'tr.part', none: 'There are no dead letters.' },
        ],
        ready: async ({ cluster }, n) => (await cluster.api('GET', '/api/publishers/1')).dead === n,
    },
    refusals: {
        nightly: true,
        most: 21,
        begin: (at) => post(at, 'topics', { name: 't', inbox: 'github', inbox_secret: 'the right one' }),
        add: (at, n) => fetch(`${at.cluster.nodes[0].url}/in/t`, { method: 'POST', headers: { [`x-n${n}`]: '1' }, body: '1' }),
        lists: [{ address: 'topics/t', rows: table('Refused requests'), none: 'No incoming webhooks have been refused', size: 20, rest: null }],
    },
    sites: {
        most: 21,
        begin: async (at) => {
            at.site = await at.start(1)
            await post(at, 'topics', { name: 't' })
            const { token } = await post(at, 'tokens', { name: 'admin', role: 'admin' })
            at.cluster.token = token
            await at.page.request.post('/api/session', { data: { token } })
        },
        add: async (at, n) => {
            const topic = `n${n}`
            const { token } = await post(at, 'tokens', { name: topic, role: 'publish', topics: ['t'] })
            const target = `${at.cluster.nodes[0].url}/api/topics/t`
            await post(at.site, 'topics', { name: topic })
            await post(at.site, 'publishers', { topic, type: 'postoffice', target, bearer_token: token })
            await post(at.site, 'messages', { topic, payload: 1 })
        },
        lists: [{ address: 'topics/t', rows: table('Sites'), none: null, size: 20, more: 'Show all 21' }],
        ready: async ({ cluster }, n) => (await cluster.api('GET', '/api/links')).data.length === n,
    },
    members: {
        nightly: true,
        most: several,
        add: async ({ cluster }) => cluster.ready([await cluster.join()]),
        lists: [{ address: 'cluster', rows: 'section[aria-label=Nodes] tbody > tr', others: 1, number: null }],
    },
    leaders: {
        nightly: true,
        most: 10,
        nodes: 2,
        inTurn: true,
        // The page may ask before the new leader takes messages.
        expected: [/status of 503 .*\/readyz\/write/],
        // A busy machine has elections of its own.
        count: async ({ cluster }) => (await cluster.api('GET', '/api/history?type=leader')).data.length,
        add: async (at) => {
            const to = 2 - (await at.cluster.leader())
            await until('it is handed over', async () => {
                await post(at, 'cluster/transfer', { to })
                return (await at.cluster.leader()) === to - 1
            })
            // A leader appears in the history a moment after it begins to lead.
            await until('the history names it', async () => {
                const { data } = await at.cluster.api('GET', '/api/history?type=leader')
                return data[0].node === (await at.cluster.leader()) + 1
            })
        },
        lists: [{ address: 'cluster', rows: section('leaders'), number: null, size: 10, rest: 'the last 10' }],
    },
}

const upTo = (count, from = 1) => Array.from({ length: count - from + 1 }, (_, index) => from + index)

async function check(page, list, things) {
    const { size = Infinity, others = 0, number = /\bn(\d+)\b/ } = list
    const total = things + others
    const button = (name) => page.getByRole('button', { name, exact: true })
    const shows = (count) =>
        until(`/${list.address} has ${count} rows`, async () => {
            const texts = await page.locator(list.rows).allInnerTexts()
            if (texts.length !== count) throw new Error(`${texts.length} rows`)
            return texts
        })
    await page.goto(list.address)
    if (total === 0) await (list.none === null ? settled(page) : says(page, list.none))
    const first = await shows(Math.min(size, total))
    let seen = first
    if ('rest' in list) {
        if (total > size && list.rest !== null) await says(page, list.rest)
    } else {
        for (let turn = 0; seen.length < total; turn++) {
            const count = Math.min(size, total - seen.length)
            const buttons = button(list.more ?? list.next)
            await (turn === 0 ? buttons.first() : buttons.last()).click()
            if (list.more === undefined) await settled(page)
            seen = list.more === undefined ? [...seen, ...(await shows(count))] : await shows(seen.length + count)
        }
        if (size !== Infinity) await button(list.more ?? list.next).waitFor({ state: 'detached' })
    }
    if (total > size && list.back !== undefined) {
        await button(list.back).click()
        await button(list.back).waitFor({ state: 'detached' })
        await shows(size)
    }
    if (number === null) return
    const numbers = seen.flatMap((text) => number.exec(text)?.[1] ?? []).map(Number).sort((a, b) => a - b)
    if (seen.length === total) assert.deepEqual(numbers, upTo(things), list.address)
    else assert.equal(new Set(numbers).size, size, list.address)
}

for (const [name, subject] of Object.entries(subjects)) {
    if (subject.nightly && !isNightly) continue
    test(`each row is listed once: ${name}`, async (t) => {
        const clusters = []
        const start = async (nodes) => {
            const started = await startCluster(nodes)
            clusters.push(started.cluster)
            return started
        }
        const at = { ...(await start(subject.nodes ?? 1)), start }
        at.page = await open(t, at.cluster.nodes[0].url, 'about:blank', { expected: subject.expected })
        await subject.begin?.(at)
        let things = 0
        for (const wanted of new Set([0, several, subject.most])) {
            await at.page.goto('about:blank')
            while (things < wanted) {
                const last = things < several || subject.inTurn ? things + 1 : Math.min(wanted, things + 50)
                await Promise.all(upTo(last, things + 1).map((n) => subject.add(at, n)))
                things = last
            }
            if (subject.ready !== undefined) await until(`${things} are there`, () => subject.ready(at, things))
            for (const list of subject.lists) await check(at.page, list, (await subject.count?.(at)) ?? things)
        }
        await at.page.goto('about:blank')
        for (const cluster of clusters) await cluster.stop()
    })
}
