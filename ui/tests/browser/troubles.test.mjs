/* The line on top and the Overview show the node's list of troubles, for as long as it has them. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { open, press, says, startCluster } from '../world.mjs'

test('the page has each trouble of the list, and is healthy without them', async (t) => {
    const { cluster } = await startCluster(1)
    const { url } = cluster.nodes[0]
    const send = (topic, size) => cluster.api('POST', '/api/messages', { topic, payload: 'x'.repeat(size) })
    const page = await open(t, url, '')
    await says(page, 'Postoffice is healthy.')
    await cluster.api('POST', '/api/topics', { name: 'full', max_backlog_bytes: 10_000 })
    await cluster.api('POST', '/api/topics', { name: 'drops', max_backlog_bytes: 10_000, when_full: 'drop_oldest' })
    await cluster.api('POST', '/api/publishers', { topic: 'drops', target: 'http://127.0.0.1:1/', active: false })
    for (let sent = 0; sent < 2; sent++) await send('drops', 6000)
    await send('full', 9500)
    await assert.rejects(send('full', 1000))

    const { data } = await until('the list is complete', async () => {
        const list = await (await fetch(`${url}/api/troubles`)).json()
        assert.equal(list.data.map((one) => one.kind).join(), 'dropped,topic_full,publisher_paused,no_publisher')
        return list
    })
    await page.locator('.health', { hasText: `Topic drops: ${data[0].text} And 2 more troubles` }).waitFor()
    for (const { kind, text, command } of data.slice(0, 2)) {
        await page.locator(`[data-kind=${kind}]`, { hasText: text }).getByText(command).waitFor()
    }
    await page.getByRole('table', { name: 'Held up' }).getByText('Paused').first().waitFor()
    await page.getByText('Notes').click()
    await says(page, data[3].command)

    // A publisher that catches up can have dead letters too, of which its row says nothing.
    const dead = { kind: 'dead_letters', severity: 'warning', text: '1 message was given up.' }
    const json = { data: [{ ...data[2], ...dead }], counts: [{ ...dead, count: 1 }] }
    await page.route('**/api/troubles', (route) => route.fulfill({ json }))
    await page.locator('[data-kind=dead_letters]').waitFor()
    await page.unroute('**/api/troubles')

    await cluster.api('POST', '/api/publishers/1/resume', {})
    await page.goto('publishers/1')
    await press(page, /^Pause/)
    await says(page, /it drops the oldest for good/)

    await page.goto('')
    await cluster.api('DELETE', '/api/topics/drops?force=true')
    await cluster.api('PATCH', '/api/topics/full', { max_backlog_bytes: 100_000 })
    await says(page, 'Postoffice is healthy.')
    assert.equal(await page.getByText('Needs attention').count(), 0)
})
