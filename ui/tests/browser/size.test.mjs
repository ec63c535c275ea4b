/* With 10,000 publishers the pages stay small. What a key costs is counted as
 * work, in requests and changed nodes: time depends on the machine. */
import assert from 'node:assert/strict'
import { Agent, request } from 'node:http'
import test from 'node:test'
import { once, open, says, settled, startCluster } from '../world.mjs'

const many = 10_000
const agent = new Agent({ keepAlive: true, maxSockets: 64 })

/** Posts like Cluster.api, but ten thousand times: fetch is too slow for that. */
function post(url, body) {
    return new Promise((done, failed) => {
        const headers = { 'content-type': 'application/json' }
        const asked = request(url, { method: 'POST', agent, headers }, (answer) => {
            answer.resume()
            if (answer.statusCode === 201) answer.on('end', done)
            else failed(new Error(`${url}: ${answer.statusCode}`))
        })
        asked.on('error', failed)
        asked.end(JSON.stringify(body))
    })
}

const crowd = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const { url } = cluster.nodes[0]
    for (let index = 0; index < 100; index++) {
        await post(`${url}/api/topics`, { name: `topic-${index}`, origin_host: 'shop.example.com' })
    }
    await Promise.all(
        Array.from({ length: many }, (_, index) =>
            post(`${url}/api/publishers`, {
                topic: `topic-${index % 100}`,
                type: 'http',
                target: `${receiver.url}/shop-${index}`,
                active: true,
            }),
        ),
    )
    agent.destroy()
    return url
})

/** Counts what `act` makes the page do: its requests, and the nodes it changes. */
async function work(page, act) {
    const asked = []
    const count = (made) => asked.push(made.url())
    page.on('request', count)
    await page.evaluate(() => {
        window.changes = 0
        window.observer = new window.MutationObserver((records) => (window.changes += records.length))
        const all = { subtree: true, childList: true, attributes: true, characterData: true }
        window.observer.observe(document.querySelector('main'), all)
    })
    await act()
    await settled(page)
    const changes = await page.evaluate(() => {
        window.observer.disconnect()
        return window.changes
    })
    page.off('request', count)
    return { asked, changes }
}

test('a list of 10,000 publishers is usable', async (t) => {
    const page = await open(t, await crowd(), 'publishers')
    await says(page, /10,000 publishers/)
    const rows = page.getByRole('table', { name: 'Publishers' }).locator('tbody tr')
    assert.equal(await rows.count(), 100)

    await rows.first().focus()
    const moved = await work(page, () => page.keyboard.press('ArrowDown'))
    assert.ok(moved.changes < 10, `an arrow changed ${moved.changes} nodes`)

    const filter = 'shop-777'
    const began = Date.now()
    const typed = await work(page, async () => {
        await page.getByRole('searchbox').pressSequentially(filter)
        await says(page, /found 11 publishers/)
    })
    assert.equal(await rows.count(), 11)
    assert.ok(typed.changes < 1000, `a word changed ${typed.changes} nodes`)
    // The list and the frame around it also poll, each at most every 2 s.
    const polls = 2 * Math.ceil((Date.now() - began) / 2000)
    const lists = typed.asked.filter((url) => url.includes('/api/publishers?'))
    assert.ok(lists.length <= filter.length + polls, lists.join('\n'))
})

test('an open Overview asks for little', async (t) => {
    const page = await open(t, await crowd(), '')
    await settled(page)
    const bytes = await page.evaluate(() =>
        window.performance
            .getEntriesByType('resource')
            .filter((one) => one.name.includes('/api/'))
            .reduce((sum, one) => sum + one.transferSize, 0),
    )
    assert.ok(bytes < 30_000, `its data has ${bytes} bytes`)
})
