/* A button does what it says, and a result is about what the page shows. */
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { once, open, press, says, startCluster } from '../world.mjs'

const node = once(() => startCluster(1))

/** Makes a topic with one publisher, whose target returns this status. */
async function topicWith(topic, status, options = {}) {
    const { cluster, receiver } = await node()
    receiver.answer(`/${topic}`, status)
    await cluster.api('POST', '/api/topics', { name: topic })
    const { id } = await cluster.api('POST', '/api/publishers', { topic, target: `${receiver.url}/${topic}`, max_attempts: 1, ...options })
    return {
        cluster,
        receiver,
        id,
        publish: (payload, more = {}) => cluster.api('POST', '/api/messages', { topic, payload, ...more }),
        has: (name, count) => until(`${count} are ${name}`, async () => (await cluster.api('GET', `/api/publishers/${id}`))[name] === count),
        visit: (t, address, more) => open(t, cluster.nodes[0].url, address, more),
    }
}

test('a webhook is not offered as a copy, which would have another body', async (t) => {
    const { cluster, visit } = await topicWith('hooks', 200)
    const [secret, body] = ['a secret of some length', 'a=1&b=2']
    await until('inboxes are on', () => cluster.api('PATCH', '/api/topics/hooks', { inbox: 'github', inbox_secret: secret }))
    const signature = `sha256=${createHmac('sha256', secret).update(body).digest('hex')}`
    const headers = { 'content-type': 'application/x-www-form-urlencoded', 'x-hub-signature-256': signature }
    assert.ok((await fetch(`${cluster.nodes[0].url}/in/hooks`, { method: 'POST', body, headers })).ok)
    const page = await visit(t, 'messages?topic=hooks')
    await page.locator('tbody a').first().click()
    await says(page, 'Came to an inbox as')
    assert.equal(await page.getByRole('button', { name: /Publish a copy|curl/ }).count(), 0)
})

test('a selection says what it leaves out, and what it has done', async (t) => {
    const { cluster, id, publish, has, visit } = await topicWith('mixed', 200)
    for (const payload of [1, 2]) await publish(payload)
    await has('delivered', 2)
    await cluster.api('POST', `/api/publishers/${id}/pause`, {})
    await cluster.api('POST', `/api/messages/${(await publish(3)).id}/discard`, {})
    const page = await visit(t, 'messages?topic=mixed')
    await page.locator('thead input[type=checkbox]').check()
    await press(page, /^Send .*3 again…/)
    await says(page, '2 of the 3 chosen messages are left out')
    await press(page, 'Send 1 again')
    await says(page, '1 message will be sent again.')
    await says(page.locator('.legend'), 'scheduled')
})

test('a dead letter that was tried first leaves the count', async (t) => {
    const { receiver, id, publish, has, visit } = await topicWith('tried', 422)
    for (const payload of [1, 2, 3]) await publish(payload)
    await has('dead', 3)
    receiver.answer('/tried', 200)
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Send 3 dead letters again…')
    await press(page, 'Try one first')
    await press(page, 'Send 2 again')
    await says(page, 'Done: sending 2 messages')
})

test('an edit is tested before it is saved, and the filter is heeded', async (t) => {
    const { cluster, receiver, id, visit } = await topicWith('edited', 200, { filter: { payload: { '/paid': true } } })
    receiver.answer('/draft', 200)
    const page = await visit(t, `publishers/${id}/edit`)
    await page.locator('[data-option=target]').fill(`${receiver.url}/draft`)
    await press(page, 'Test…')
    await press(page, 'Send test')
    await says(page.locator('.result.hold'), 'the filter excludes it')
    assert.equal(receiver.got.at(-1).path, '/draft')
    assert.match((await cluster.api('GET', `/api/publishers/${id}`)).target, /edited$/)
})

test('a result does not stay beside the next payload', async (t) => {
    const { id, visit } = await topicWith('stale', 200)
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Test…')
    await press(page, 'Send test')
    await says(page, 'The target returned')
    await page.getByRole('dialog').getByLabel('Payload').fill('{')
    await page.locator('.result').waitFor({ state: 'detached' })
})

test('an erased attribute is not proposed, and its search is forgotten', async (t) => {
    const { cluster, publish, visit } = await topicWith('people', 200)
    await publish(1, { key: 'ada', attributes: { email: 'ada@example.com' } })
    await publish(2, { attributes: { email: 'grace@example.com' } })
    const page = await visit(t, 'messages')
    await says(page, 'Live from node 1')
    const box = page.getByRole('combobox', { name: 'Search' })
    for (const [text, found] of [['key:ada', '1 message is'], ['topic:people', '2 messages are']]) {
        await box.fill(text)
        await box.press('Enter')
        await says(page, `${found} shown`)
    }
    await cluster.api('POST', '/api/topics/people/erase', { key: 'ada' })
    await says(page, '1 message no longer matches')
    for (const [text, wanted] of [['attr.email:', 'grace@'], ['', 'state:dead']]) {
        await box.fill(text)
        await says(page.getByRole('listbox'), wanted)
        assert.doesNotMatch(await page.getByRole('listbox').innerText(), /ada/)
    }
})

test('a message that a quota has dropped names it, and so does its topic', async (t) => {
    const { cluster, publish, visit } = await topicWith('tight', 200, { active: false })
    const { id } = await publish('x'.repeat(1000))
    await cluster.api('PATCH', '/api/topics/tight', { max_backlog_bytes: 500, when_full: 'drop_oldest' })
    await until('it is dropped', async () => (await cluster.api('GET', '/api/topics/tight')).messages === 0)
    const page = await visit(t, `messages/${id}`, { expected: [/status of 404/] })
    await says(page, 'within a quota')
    await page.goto('topics/tight')
    await says(page, 'It has dropped 1 undelivered message')
})

test('a long type is whole on a phone, and a field is found without its slash', async (t) => {
    const { publish, visit } = await topicWith('typed', 200)
    await publish({ plan: 'pro', total: 19.9 }, { attributes: { type: 'customer.subscription.pending_update_applied.with_a_long_ending' } })
    const page = await visit(t, 'messages?q=plan:pro', { viewport: { width: 360, height: 700 } })
    await page.getByText('finds the field').getByRole('link').click()
    for (const width of [360, 1280]) {
        await page.setViewportSize({ width, height: 700 })
        const isWhole = (cell) => cell.scrollWidth <= cell.clientWidth && cell.firstChild.getBoundingClientRect().right <= window.innerWidth
        assert.ok(await page.locator('td.event-type').evaluate(isWhole), String(width))
    }
})

test('a number in quotes is not found by its value, and the page says so', async (t) => {
    const { publish, visit } = await topicWith('quoted', 200)
    await publish({ price: '19.90' })
    const page = await visit(t, 'messages')
    const box = page.getByRole('combobox', { name: 'Search' })
    for (const [text, wanted] of [['/price:19.9', 'type it exactly'], ['/price:19.90', '1 message is shown']]) {
        await box.fill(text)
        await box.press('Enter')
        await says(page, wanted)
    }
})

test('what a filter will exclude is not promised, by a message or by its topic', async (t) => {
    const { publish, visit } = await topicWith('unwanted', 200, { active: false, filter: { payload: { '/paid': true } } })
    await publish(1, { schedule_at: '2100-01-01T00:00:00Z' })
    const page = await visit(t, `messages/${(await publish(2)).id}`)
    await says(page, 'filter will exclude the message')
    await says(page, 'to no current publisher')
    assert.equal(await page.getByText('Waiting for').count(), 0)
    await page.goto('topics/unwanted')
    await press(page, 'Delete…')
    await says(page, 'up to 1 waiting and up to 1 scheduled')
})

test('a message that is not there may never have existed', async (t) => {
    const { cluster } = await node()
    const page = await open(t, cluster.nodes[0].url, 'messages/999999', { expected: [/status of 404/] })
    await says(page, 'There is no message')
    assert.match(await page.locator('main').innerText(), /never have existed/)
})

test('a replay shows the end that was typed, and has nothing in flight without its publisher', async (t) => {
    const { cluster, id, publish, has, visit } = await topicWith('ended', 200)
    await publish(1)
    await has('delivered', 1)
    await cluster.api('POST', `/api/publishers/${id}/pause`, {})
    const end = new Date(Date.now() + 1000)
    const page = await visit(t, `publishers/${id}/replay`)
    await until('the end has passed on the page’s clock', () => Date.now() > end.getTime() + 2000)
    await page.getByLabel('Until').fill(end.toISOString())
    await press(page, 'Count messages…')
    await press(page, 'Send 1 again')
    await until('it runs', async () => (await cluster.api('GET', `/api/replays?publisher=${id}`)).data.length === 1)
    await cluster.api('DELETE', `/api/publishers/${id}`)
    await page.goto('replays')
    const row = page.locator('tbody tr').first()
    await says(row, 'Cancelled after')
    assert.match(await row.innerText(), /up to [^m]/)
    assert.doesNotMatch(await row.innerText(), /in flight/)
})
