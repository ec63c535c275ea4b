/* The page API: its search, and that each example works when it is pasted into a shell. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import test from 'node:test'
import { promisify } from 'node:util'
import { until } from '../cluster.mjs'
import { open, says, startCluster, visit } from '../world.mjs'

test('the search finds words of descriptions, and leaves what was typed', async (t) => {
    const page = await visit(t, 'reference')
    const search = page.getByLabel('Filter routes')
    for (const [typed, route] of Object.entries({ 'Rotate token': '/api/tokens/{name}/rotate', 'dead letter': '/retry', idempotency: 'POST /api/messages' })) {
        await search.fill(typed)
        await says(page, route)
        assert.equal(await search.inputValue(), typed)
    }
})

/** These come first or last. The others only read, or need nothing. */
const first = ['POST /api/topics', 'POST /api/publishers', 'POST /api/publishers/{id}/pause', 'POST /api/messages', 'POST /api/messages/{id}/discard', 'POST /api/tokens']
const last = [
    ...['DELETE /api/messages/{id}', 'DELETE /api/publishers/{id}', 'DELETE /api/topics/{name}', 'DELETE /api/tokens/{name}'],
    ...['POST /api/cluster/transfer', 'DELETE /api/cluster/members/{id}', 'POST /api/cluster/members'],
]

test('each example works', async (t) => {
    const { cluster, receiver } = await startCluster(3)
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'boss', role: 'admin' })).token
    const page = await open(t, cluster.nodes[0].url, 'reference', { token: cluster.token })
    await says(page, 'GET /api/topics')
    await page.locator('.route').evaluateAll((routes) => routes.forEach((route) => (route.open = true)))
    await until('all are open', async () => (await page.locator('.route > div').count()) === (await page.locator('.route').count()))
    assert.doesNotMatch(await page.locator('main').innerText(), /`/)
    const examples = new Map(await page.locator('.route').evaluateAll((routes) => routes.map((route) => ['summary code', 'pre'].map((part) => route.querySelector(part)?.textContent))))
    await page.goto('about:blank')
    assert.deepEqual([...examples.keys()].filter((route) => examples.get(route) === undefined), ['POST /api/topics/{name}/link'])

    // What a reader has before trying these routes.
    const needs = {
        'POST /in/{topic}': () => cluster.api('PATCH', '/api/topics/orders', { inbox: 'token' }),
        'GET /api/replays/{id}': () => cluster.api('POST', '/api/publishers/1/replay', { state: 'discarded' }),
        'POST /api/cluster/transfer': async () => (await cluster.leader()) !== 0 || cluster.api('POST', '/api/cluster/transfer', { to: 2 }),
        'POST /api/cluster/members': () => until('node 3 knows of its removal', async () => (await cluster.api('GET', '/api/cluster', undefined, 2)).members[0].removed),
        'DELETE /api/topics/{name}': () => cluster.api('POST', '/api/topics', { name: 'empty' }),
    }
    const results = {}
    for (const route of [...first, ...[...examples.keys()].filter((one) => ![...first, ...last].includes(one)), ...last]) {
        if (examples.get(route) === undefined) continue
        await needs[route]?.()
        const name = route.includes('tokens') ? 'root' : route === 'DELETE /api/topics/{name}' ? 'empty' : 'orders'
        const command = examples
            .get(route)
            .replace(/\bID\b/, route.includes('members') ? '3' : '1')
            .replace(/\b(NAME|TOPIC)\b/, name)
            .replace('PUBLISHER', '1')
            .replace('FILE', '/dev/null')
            .replace(/https:\/\/\w+\.example\.com/, receiver.url)
            .replace('node4.example:4001', cluster.nodes[2].raft)
            .replace(/po_\w+/, cluster.token)
        assert.doesNotMatch(command, /\.example/)
        const ends = route === 'GET /api/events' ? '| head -c 1 >/dev/null' : ''
        const env = { PATH: process.env.PATH, POSTOFFICE_TOKEN: cluster.token }
        const { stdout, stderr } = await promisify(execFile)('sh', ['-c', `${command} -s -w '%{stderr}%{http_code}' ${ends}`], { env })
        if (!stderr.startsWith('2')) results[route] = `${stderr} ${JSON.parse(stdout || '{}').detail}`
    }
    // No site has sent anything, so there is none to forget.
    assert.match(results['DELETE /api/topics/{name}/link'], /^404/)
    delete results['DELETE /api/topics/{name}/link']
    assert.deepEqual(results, {})
})
