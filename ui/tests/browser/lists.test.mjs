/* Lists beyond a page: "nothing" is said only where there is nothing. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { once, open, press, says, startCluster } from '../world.mjs'

const long = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const many = async (count, make) => {
        for (let from = 0; from < count; from += 50) {
            await Promise.all(Array.from({ length: Math.min(50, count - from) }, (_, i) => make(from + i)))
        }
    }
    const topic = (name) => cluster.api('POST', '/api/topics', { name, origin_host: 'shop.example.com' })
    await many(1000, (n) => topic(`t${n}`))
    await topic('new')
    await many(105, (n) => {
        receiver.answer(`/${n}`, 422)
        const target = `${receiver.url}/${n}`
        return cluster.api('POST', '/api/publishers', { topic: 't0', type: 'http', target, active: true, max_attempts: 1 })
    })
    await cluster.api('POST', '/api/messages', { topic: 't0', payload: 1, attributes: {} })
    await until('all are dead', async () => (await cluster.api('GET', '/api/publishers?limit=1')).totals.dead === 105)
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'admin', role: 'admin' })).token
    const { token } = await cluster.api('POST', '/api/tokens', { name: 'late', role: 'read', topics: ['new'] })
    return { url: cluster.nodes[0].url, admin: cluster.token, limited: token }
})

test('a limited token finds its topic behind a thousand others, though it is called new', async (t) => {
    const { url, limited } = await long()
    const page = await open(t, url, 'topics', { token: limited })
    await press(page, 'new', 'link')
    await page.getByRole('heading', { name: 'new', exact: true, level: 1 }).waitFor()
    await page.goto('publishers')
    await says(page, 'No publishers in your token’s topics yet.')
})

test('the list of topics and its filter look beyond the first thousand', async (t) => {
    const { url, admin } = await long()
    const page = await open(t, url, 'topics', { token: admin })
    await page.getByText('Show more').click()
    await page.locator('td a', { hasText: 'new' }).waitFor()
    await page.reload()
    // Rows stand still under the pointer, but not when others are asked for.
    await page.locator('tbody tr').first().hover()
    await page.getByLabel('Filter by name').fill('new')
    await page.locator('td a', { hasText: 'new' }).waitFor()
    await page.getByLabel('Filter by name').fill('nowhere')
    await says(page, 'No topic matches.')
    await page.waitForURL(/topics\?q=nowhere$/)
})

test('the audit asks on behind an empty page', async (t) => {
    const { url, admin } = await long()
    const page = await open(t, url, 'reference', { token: admin })
    // The node answers so when 10,000 other changes came later.
    const { next_cursor } = await (await page.request.get('/api/audit?limit=1')).json()
    await page.route(
        (asked) => asked.pathname === '/api/audit' && !asked.searchParams.has('cursor'),
        (route) => route.fulfill({ json: { data: [], next_cursor } }),
    )
    await page.goto('audit?subject=publisher/1')
    await page.getByRole('row', { name: /publisher\/1/ }).waitFor()
})

test('a message with many targets shows the first of them, and a decision says so', async (t) => {
    const { url, admin } = await long()
    const page = await open(t, url, 'messages?topic=t0', { token: admin })
    await page.getByRole('link', { name: 'all targets' }).waitFor()
    await page.locator('tbody input[type=checkbox]').check()
    await press(page, /^Discard 1/)
    await says(page, 'This covers at most 20 targets of each message')
    assert.equal(await page.locator('dialog fieldset input').count(), 20)
})
