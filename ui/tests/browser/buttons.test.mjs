/* The buttons that no other story passes, each with its effect. pressed.mjs fails if one is left. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { clipboard, copied, once, open, press, says, startCluster } from '../world.mjs'

const node = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const post = (path, body = {}) => cluster.api('POST', `/api/${path}`, body)
    /** Makes a topic with a publisher. */
    const line = async (topic, more = {}) => {
        await post('topics', { name: topic })
        return (await post('publishers', { topic, target: `${receiver.url}/${topic}`, ...more })).id
    }
    const { url } = cluster.nodes[0]
    const visit = (t, address, options = {}) => open(t, url, address, { ...clipboard, ...options })
    return { cluster, receiver, url, post, line, visit }
})

const heading = (page, name) => page.getByRole('heading', { level: 1, name }).waitFor()

test('an empty web admin leads to a topic, a publisher and a message', async (t) => {
    const { url, post, visit } = await node()
    const page = await visit(t, 'publishers')
    await press(page, 'New topic', 'link')
    await heading(page, 'New topic')
    await post('topics', { name: 'first', inbox: 'token' })
    await page.goto('topics/first')
    assert.equal(await copied(page, 'Copy'), `${url}/in/first`)
    for (const [place, link, label] of [['.empty', 'New publisher', 'Topic'], ['main', 'Publish…', 'Topic']]) {
        await press(page.locator(place), link, 'link')
        await until(`${link} knows the topic`, async () => (await page.getByLabel(label, { exact: true }).inputValue()) === 'first')
        await page.goBack()
    }
    await press(page.locator('main'), 'Messages', 'link')
    await page.waitForURL(/messages\?topic=first$/)
    await press(page, 'Publish…', 'link')
    await heading(page, 'Publish a message')
})

test('the frame has a menu on a phone, lists the keys, and tells of an upgrade', async (t) => {
    const { visit } = await node()
    const stream = `window.EventSource = class extends window.EventSource {
        constructor(...given) { super(...given); window.stream = this }
    }`
    const page = await visit(t, 'topics', { scripts: [stream] })
    await press(page, 'Keyboard shortcuts')
    await says(page, 'next and previous row')
    await press(page, 'Close')
    await page.getByRole('dialog').waitFor({ state: 'detached' })

    await says(page, 'Live')
    await page.evaluate(() => window.stream.dispatchEvent(new window.MessageEvent('open', { data: '{"version": "99.0.0"}' })))
    await says(page, 'Postoffice was upgraded.')
    await Promise.all([page.waitForEvent('load'), press(page, 'Reload')])

    await page.setViewportSize({ width: 390, height: 800 })
    await press(page, 'Menu')
    await press(page, 'Replays', 'link')
    await heading(page, 'Replays')
    await press(page, 'Find')
    await heading(page, 'Messages')
})

test('a page that has failed gives a report', async (t) => {
    const { visit } = await node()
    const page = await visit(t, 'topics')
    await page.route('**/api/tokens?*', (route) => route.fulfill({ json: { data: [{ topics: 7 }], next_cursor: null } }))
    await press(page, 'Tokens', 'link')
    assert.match(await copied(page, 'Copy report'), /^Postoffice \S+\ntokens\n.*\nTypeError/)
})

test('a message is unfolded, copied, saved, and shown as a request', async (t) => {
    const { receiver, url, post, line, visit } = await node()
    await line('parts')
    const payload = '{"customer":{"name":"Ada"}}'
    const { id } = await post('messages', `{"topic":"parts","payload":${payload}}`)
    const page = await visit(t, `messages/${id}`)
    assert.equal(await copied(page, 'payload'), payload)
    assert.equal(await copied(page, 'curl'), `curl --json '{"topic":"parts","attributes":{},"payload":${payload}}' ${url}/api/messages`)
    await press(page, '"Ada"')
    assert.equal(await copied(page, 'Copy value'), 'Ada')
    assert.equal(await copied(page, 'Copy pointer'), '/customer/name')
    await press(page, '1 member of "customer"')
    await page.getByRole('button', { name: '"Ada"' }).waitFor({ state: 'detached' })

    const [saved] = await Promise.all([page.waitForEvent('download'), press(page, 'Save')])
    assert.equal(readFileSync(await saved.path(), 'utf8'), payload)

    await press(page, 'Request…')
    const request = await copied(page.getByRole('dialog'), 'Copy')
    assert.ok(request.startsWith(`POST ${receiver.url}/parts\n`) && request.endsWith(`\n\n${payload}`), request)
    await press(page, 'Close')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
})

test('a search is copied, and follows what has changed', async (t) => {
    const { url, post, line, visit } = await node()
    await line('moving', { active: false })
    const { id } = await post('messages', { topic: 'moving', payload: 'early' })
    const query = 'messages?topic=moving&state=pending'
    const page = await visit(t, query)
    assert.equal(await copied(page, 'link'), `${url}/${query}`)
    assert.equal(await copied(page, 'curl'), `curl '${url}/api/${query}'`)
    assert.equal(await copied(page, 'command'), 'postoffice search -t moving -s pending')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Clear selection')
    assert.equal(await page.locator('tbody :checked').count(), 0)

    await post('messages', { topic: 'moving', payload: 'late' })
    await press(page, '1 newer')
    await says(page, '2 messages are shown, the newest first.')
    await post(`messages/${id}/discard`)
    await press(page, 'Search again')
    await says(page, '1 message is shown, the newest first.')
})

test('what is done with all that match names one of two publishers of a URL', async (t) => {
    const { cluster, receiver, post, line, visit } = await node()
    const first = await line('twins', { active: false })
    const second = (await post('publishers', { topic: 'twins', target: `${receiver.url}/twins?copy`, active: false })).id
    const { id } = await post('messages', { topic: 'twins', payload: 1 })
    const page = await visit(t, 'messages?topic=twins&state=pending')
    await page.getByLabel('Choose all of this page').check()
    await says(page, `/twins (publisher ${first})`)
    await press(page.locator('.chosen > span', { hasText: `/twins (publisher ${second})` }), 'Discard…')
    await press(page.getByRole('dialog', { name: `/twins (publisher ${second})?` }), 'Discard 1')
    await says(page, '1 of 1')
    assert.deepEqual((await cluster.api('GET', `/api/messages/${id}`)).deliveries.map((one) => one.state), ['pending', 'discarded'])
})

test('an ambiguous delivery has arrived, and a filtered one is not sent anyway', async (t) => {
    const { receiver, post, line, visit } = await node()
    receiver.answer('/doubts', 200, '', { after: new Promise(() => {}) })
    await line('doubts', { guarantee: 'at_most_once', seconds_timeout: 1 })
    await post('publishers', { topic: 'doubts', target: `${receiver.url}/picky`, filter: { attributes: { kind: 'other' } } })
    const { id } = await post('messages', { topic: 'doubts', payload: 1 })
    const page = await visit(t, `messages/${id}`)
    await press(page, 'Mark as arrived')
    await page.getByRole('article', { name: /discarded/ }).waitFor()
    await press(page, 'Send anyway')
    await until('it is decided', async () => receiver.got.some((one) => one.path === '/picky') || (await page.getByRole('alert').count()) > 0)
    assert.deepEqual([await page.getByRole('alert').allInnerTexts(), receiver.got.filter((one) => one.path === '/picky').length], [[], 1])
})

test('a publisher’s charts have ranges and tables, and its replay is stopped in the list', async (t) => {
    const { cluster, post, line, visit } = await node()
    const id = await line('charts')
    await post('bulk_messages', { topic: 'charts', payload: Array.from({ length: 3 }, (_, i) => i) })
    await until('all are delivered', async () => (await cluster.api('GET', `/api/publishers/${id}`)).delivered === 3)
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Throughput as a table')
    await page.getByRole('region', { name: 'Throughput: values' }).waitFor()
    await press(page, 'Throughput as a chart')
    await page.getByRole('slider', { name: 'Throughput' }).waitFor()
    for (const range of await page.getByRole('group', { name: 'Time' }).getByRole('button').allInnerTexts()) {
        await press(page, range)
        await says(page, `Last ${range}`)
    }

    await post(`publishers/${id}/pause`)
    await press(page, 'Replay…', 'link')
    await press(page, 'Count messages…')
    await press(page, 'Send 3 again')
    await press(page, 'Continue in the background')
    await heading(page, 'Replays')
    await press(page, 'Cancel replay')
    await page.getByRole('row', { name: /^Cancelled charts/ }).waitFor()
})

test('rows keep their order under the pointer until they are sorted again', async (t) => {
    const { receiver, post, line, visit } = await node()
    await line('sorted')
    const page = await visit(t, 'publishers?topic=sorted')
    const rows = page.locator('tbody tr')
    await rows.focus()
    await post('publishers', { topic: 'sorted', target: `${receiver.url}/second` })
    await says(page, 'The order has changed.')
    assert.equal(await rows.count(), 1)
    await press(page, 'Sort again')
    await rows.nth(1).waitFor()
    await press(page, 'Only topic sorted ✕')
    await page.waitForURL(/publishers$/)
})

test('an edit starts again from somebody else’s, and a warning is dismissed', async (t) => {
    const { cluster, line, visit } = await node()
    const id = await line('edits')
    const page = await visit(t, `publishers/${id}/edit`, { expected: [/status of 412/] })
    await page.getByLabel('Description').fill('mine')
    await cluster.api('PATCH', `/api/publishers/${id}`, { description: 'theirs' })
    await press(page, 'Save')
    await press(page, 'start again from their version')
    await until('the field has theirs', async () => (await page.getByLabel('Description').inputValue()) === 'theirs')

    await page.getByLabel('Target', { exact: true }).fill('127.0.0.1:9/edits')
    await press(page, 'Save')
    await says(page, /has no scheme/)
    await press(page, 'Dismiss')
    await page.getByText(/has no scheme/).waitFor({ state: 'detached' })
})

test('commands and secrets are copied', async (t) => {
    const { url, line, visit } = await node()
    const page = await visit(t, 'cluster')
    await press(page, 'Download a backup…')
    await press(page, 'Cancel')
    await press(page, 'Add a node…')
    assert.match(await copied(page, 'Copy the command'), /^postoffice serve --node-id 2 /)

    await page.goto('reference')
    await page.getByText('/api/cluster').first().click()
    assert.equal(await copied(page, 'Copy'), `curl ${url}/api/cluster`)

    await page.goto(`publishers/${await line('secrets')}/settings`)
    await press(page, 'Sign requests')
    assert.equal(await copied(page, 'Copy'), await page.locator('dialog pre').innerText())
})
