/* One message: published, found, sent again, given up. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { publish } from '../demo.mjs'
import { press, says, unfold, visit, world } from '../world.mjs'

/** Makes a topic with one publisher whose target is a path of this name. */
async function line(name, more = {}) {
    const { cluster, receiver } = await world()
    await cluster.api('POST', '/api/topics', { name, origin_host: 'shop.example.com' })
    const publisher = await cluster.api('POST', '/api/publishers', {
        topic: name,
        type: 'http',
        target: `${receiver.url}/${name}`,
        active: true,
        ...more,
    })
    const got = () => receiver.got.filter((one) => one.path === `/${name}`).map((one) => one.body)
    return { cluster, receiver, publisher, got }
}

test('a message is published as typed, and a copy of it', async (t) => {
    const { got } = await line('copies')
    const page = await visit(t, 'publish?topic=copies', { as: 'operate' })
    const payload = '{ "order": 202612180000048117,\n  "price": 1.50 }'
    await page.getByLabel('Payload').fill('{ "order": 2026,, }')
    await says(page, /See line 1, column 17/)
    assert.ok(await page.getByRole('button', { name: 'Publish' }).isDisabled())
    await page.getByLabel('Payload').fill(payload)
    await page.getByText('Attributes, key, time').click()
    await page.getByLabel('Attributes').fill('kind: paid')
    await page.getByLabel('Key').fill('customer 7')
    await press(page, 'Publish')
    await says(page, /Published as message/)
    await page.getByRole('status').getByRole('link').click()
    await says(page, 'to 1 of 1 publisher')
    await says(page, '202612180000048117')
    await says(page, 'customer 7')
    await until('it arrives', () => got().length === 1)
    assert.equal(got()[0], payload)

    await press(page, 'Publish a copy…')
    await page.getByRole('dialog').getByRole('button', { name: 'Publish' }).click()
    await says(page, /Published as message/)
    await until('the copy arrives', () => got().length === 2)
    assert.equal(got()[1], payload)
    await press(page, 'Close')
})

test('a message is published at a time to come', async (t) => {
    const { cluster } = await line('times')
    const page = await visit(t, 'publish?topic=times', { as: 'operate' })
    await page.getByLabel('Payload').fill('1')
    await page.getByText('Attributes, key, time').click()
    // What is emptied again does not fold away.
    await page.getByLabel('Key').fill('k')
    await page.getByLabel('Key').fill('')
    await page.getByLabel('Send at').fill('2020-01-01')
    await press(page, 'Publish')
    await says(page, /Write a future time/)
    await page.getByLabel('Send at').fill('2099-01-01')
    await press(page, 'Publish')
    await says(page, /Published as message/)
    assert.equal((await cluster.api('GET', '/api/topics/times')).scheduled, 1)
})

test('a message that failed is tried, discarded, and sent again', async (t) => {
    const { cluster, receiver, got } = await line('retries', { seconds_retry: 3600 })
    // After a rejection it waits for an hour. After 503 it could be on its way when a button is pressed.
    receiver.answer('/retries', 422, 'no such customer')
    const { id } = await cluster.api('POST', '/api/messages', {
        topic: 'retries',
        payload: 'again',
        attributes: {},
    })
    const page = await visit(t, `messages/${id}`, { as: 'operate' })
    await says(page, 'no such customer')
    await page.getByText('Request headers').click()
    await says(page, 'postoffice-attempt: 1')
    receiver.answer('/retries', 200)
    await press(page, 'Try now')
    await says(page, 'to 1 of 1 publisher')
    assert.equal(got().length, 2)

    receiver.answer('/retries', 422, 'no such article')
    const other = await cluster.api('POST', '/api/messages', {
        topic: 'retries',
        payload: 'never',
        attributes: {},
    })
    await page.goto(`messages/${other.id}`)
    await says(page, 'no such article')
    await press(page, 'Discard')
    await page.getByRole('article', { name: /discarded/ }).waitFor()
    receiver.answer('/retries', 200)
    await press(page, 'Send again')
    await page.getByRole('article', { name: /delivered/ }).waitFor()
})

test('a search is typed with proposals, and is a link', async (t) => {
    const page = await visit(t, '', { as: 'read' })
    await page.locator('h1').waitFor()
    await page.keyboard.press('/')
    await page.keyboard.type('topic:pay')
    // Those of fewer letters may be shown at first.
    await page.getByRole('option').first().filter({ hasText: 'topic:payments' }).waitFor()
    await page.keyboard.press('ArrowDown')
    await page.getByRole('option', { name: 'topic:payments', selected: true }).waitFor()
    await page.keyboard.press('Enter')
    await page.keyboard.type('attr.kind:refunded')
    await page.keyboard.press('Escape')
    await page.keyboard.press('Enter')
    await page.waitForURL(/messages\?topic=payments&attr.kind=refunded/)
    await says(page, '20 messages are shown, the newest first.')
    const field = page.getByRole('combobox', { name: 'Search', exact: true })
    assert.equal(await field.inputValue(), 'topic:payments attr.kind:refunded')

    // What excludes all is named, with the way out.
    await field.fill('topic:payments key:nobody')
    await press(page, 'Find')
    await says(page, 'Nothing found.')
    await press(page, 'Show', 'link')
    await says(page, /50 messages/)

    await field.fill('state:lost')
    await press(page, 'Find')
    await says(page, /no state lost/)
    await field.fill('id:5')
    await press(page, 'Find')
    await page.getByRole('heading', { name: 'Message 5' }).waitFor()
})

test('a number is found in payloads, also if a message has it as its id', async (t) => {
    const { cluster } = await world()
    await cluster.api('POST', '/api/topics', { name: 'numbers', origin_host: 'shop.example.com' })
    // Ids have four digits by now, and are written without a separator.
    await publish(cluster, 'numbers', Array.from({ length: 500 }, () => 0))
    const { id } = await cluster.api('POST', '/api/messages', { topic: 'numbers', payload: 0 })
    await cluster.api('POST', '/api/messages', { topic: 'numbers', payload: { order: id, customer: 7300211 } })
    const page = await visit(t, '', { as: 'read', expected: [/status of 404/] })
    const find = page.getByRole('combobox', { name: 'Find a message' })
    await find.fill('7300211')
    await find.press('Enter')
    await says(page, '1 message is shown, the newest first.')
    const field = page.getByRole('combobox', { name: 'Search', exact: true })
    assert.equal(await field.inputValue(), '7300211')
    await field.fill(String(id))
    await press(page, 'Find')
    await page.getByRole('row', { name: new RegExp(` ${id + 1} .*"order":${id}`) }).waitFor()
    await press(page, `message with the id ${id}`, 'link')
    await page.getByRole('heading', { name: `Message ${id}` }).waitFor()
    await page.goto('messages?topic=numbers&q=Order')
    await says(page, 'Nothing found.')
    await says(page, 'The search is case-sensitive')
    await field.fill('until:2020-01-01')
    await press(page, 'Find')
    await says(page, /No message from that time is kept: the oldest one is from/)
})

test('a search that finds something asks for nothing else', async (t) => {
    const page = await visit(t, 'topics', { as: 'read' })
    const asked = []
    page.on('request', (made) => asked.push(made.url()))
    await page.goto('messages?topic=payments&attr.kind=refunded')
    await says(page, '20 messages are shown, the newest first.')
    // A busy node gives a page in parts.
    const searches = asked.filter((url) => url.includes('/api/messages?') && !url.includes('&cursor='))
    assert.equal(searches.length, 1, asked.join('\n'))
})

test('what was chosen in one search is not in the next', async (t) => {
    const page = await visit(t, 'messages?topic=payments', { as: 'operate' })
    await page.getByLabel('Choose all of this page').check()
    await says(page, '50 messages chosen')
    await page.getByRole('combobox', { name: 'Search', exact: true }).fill('topic:orders')
    await press(page, 'Find')
    await page.getByRole('cell', { name: 'orders' }).first().waitFor({ state: 'detached' })
    await says(page, '50 messages are shown, the newest first.')
    assert.equal(await page.getByText(/messages? chosen/).count(), 0)
})

test('chosen messages are decided one by one', async (t) => {
    const { cluster, receiver, publisher, got } = await line('chosen', { max_attempts: 1 })
    receiver.answer('/chosen', 422)
    for (const payload of [1, 2, 3]) {
        await cluster.api('POST', '/api/messages', { topic: 'chosen', payload, attributes: {} })
    }
    await until('all are dead', async () => {
        return (await cluster.api('GET', `/api/publishers/${publisher.id}`)).dead === 3
    })
    receiver.answer('/chosen', 200)
    const page = await visit(t, 'messages?topic=chosen&state=dead', { as: 'operate' })
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Send 3 again…')
    await press(page, 'Send 3 again')
    await says(page, 'Nothing found.')
    assert.equal(got().length, 6)
})

test('chosen messages are decided only for the targets that the search means', async (t) => {
    const { cluster, receiver } = await line('two', { max_attempts: 1 })
    receiver.answer('/two', 422)
    const waiting = { topic: 'two', type: 'http', target: `${receiver.url}/two-paused`, active: false }
    const other = await cluster.api('POST', '/api/publishers', waiting)
    const { id } = await cluster.api('POST', '/api/messages', { topic: 'two', payload: 1, attributes: {} })
    const states = async () =>
        (await cluster.api('GET', `/api/messages/${id}`)).deliveries.map((one) => one.state).join()
    await until('one is dead', async () => (await states()) === 'dead,pending')
    const page = await visit(t, 'messages?topic=two&state=dead', { as: 'operate' })
    await page.getByLabel('Choose all of this page').check()
    await press(page, /^Discard 1/)
    const dialog = page.getByRole('dialog', { name: 'Discard 1 message?' })
    await dialog.getByLabel(/\/two \(publisher \d+\): 1 dead/).waitFor()
    assert.equal(await dialog.getByRole('checkbox').count(), 1)
    assert.equal(await states(), 'dead,pending')
    await press(dialog, 'Discard 1')
    await says(page, 'Nothing found.')
    assert.equal(await states(), 'discarded,pending')

    // A search that means both names both, and one can be left out.
    await cluster.api('POST', `/api/messages/${id}/discard`, { publisher: other.id })
    receiver.answer('/two', 200)
    await page.goto('messages?topic=two')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Send 1 again…')
    await page.getByLabel(/two-paused \(publisher \d+\): 1 discarded/).uncheck()
    await press(page, 'Send 1 again')
    await until('one is delivered', async () => (await states()) === 'delivered,discarded')
})

test('a search marks what somebody else has changed', async (t) => {
    const { cluster } = await line('changing', { active: false })
    await publish(cluster, 'changing', Array.from({ length: 60 }, (_, i) => i))
    const page = await visit(t, 'messages?topic=changing&state=pending', { as: 'read' })
    await says(page, '50 messages are shown, the newest first.')
    const { data } = await cluster.api('GET', '/api/messages?topic=changing&limit=3')
    for (const { id } of data) await cluster.api('POST', `/api/messages/${id}/discard`, {})
    await says(page, '3 messages no longer match.')
    assert.equal(await page.getByRole('cell', { name: 'changed', exact: true }).count(), 3)
    assert.equal(await page.getByRole('button', { name: /newer/ }).count(), 0)
})

test('a copy has the attributes of its original', async (t) => {
    const { cluster } = await line('attributes')
    const attributes = { 'urn:kind': 'paid', note: 'a\nb: c' }
    const { id } = await cluster.api('POST', '/api/messages', { topic: 'attributes', payload: 1, attributes })
    const page = await visit(t, `messages/${id}`, { as: 'operate' })
    await press(page, 'Publish a copy…')
    await press(page.getByRole('dialog'), 'Publish')
    await says(page, /Published as message/)
    const { data } = await cluster.api('GET', '/api/messages?topic=attributes')
    assert.deepEqual(data.map((one) => one.attributes), [attributes, attributes])
})

test('long numbers stay in filters and in what matches a search', async (t) => {
    const { cluster, receiver, tokens } = await world()
    await cluster.api('POST', '/api/topics', { name: 'digits', origin_host: 'shop.example.com' })
    const page = await visit(t, 'publishers/new?topic=digits', { as: 'operate' })
    await page.getByLabel('Target', { exact: true }).fill(`${receiver.url}/digits`)
    await unfold(page, 'Which messages')
    const filter = page.getByLabel('Filter', { exact: true })
    await filter.fill('{"payload":{"/id":[9007199254740993]}}')
    await press(page, 'Create publisher')
    await page.waitForURL(/publishers\/\d+$/)
    const path = new URL(page.url()).pathname
    await page.goto(`${path}/edit`)
    await unfold(page, 'Which messages')
    await filter.fill((await filter.inputValue()).replace(']', ',7]'))
    await press(page, 'Save')
    await page.waitForURL(/publishers\/\d+$/)
    const headers = { authorization: `Bearer ${tokens.read}` }
    const stored = await (await fetch(`${cluster.nodes[0].url}/api${path}`, { headers })).text()
    assert.match(stored, /\[9007199254740993,7\]/)

    await cluster.api('POST', '/api/messages', '{"topic":"digits","payload":{"id":9007199254740993},"attributes":{}}')
    await until('it is delivered', async () => (await cluster.api('GET', `/api${path}`)).backlog === 0)
    await page.goto('messages?topic=digits&field./id=9007199254740993')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Send again…')
    await page.getByRole('dialog', { name: /^Send 1 message again/ }).waitFor()
})

test('a scheduled message is cancelled on its page, also without publishers', async (t) => {
    const { cluster } = await line('reminders')
    await cluster.api('POST', '/api/topics', { name: 'unheard' })
    for (const topic of ['reminders', 'unheard']) {
        const { id } = await cluster.api('POST', '/api/messages', { topic, payload: 1, schedule_at: '2099-01-01' })
        const page = await visit(t, `messages/${id}`, { as: 'operate' })
        await press(page, 'Cancel message…')
        await press(page, 'Cancel message')
        await says(page, /Cancelled/)
        assert.equal(await page.getByRole('button', { name: /^(Erase|Cancel)/ }).count(), 0)
    }
})

test('an admin erases one message, and then all of its key', async (t) => {
    const { cluster } = await line('people')
    const ids = []
    for (const key of ['ada', 'ada', 'ada', 'bob']) {
        ids.push((await cluster.api('POST', '/api/messages', { topic: 'people', key, payload: 1 })).id)
    }
    for (const [id, choice, left] of [
        [ids[0], 'Only this one', 3],
        [ids[1], 'key ada: 2 messages', 1],
    ]) {
        const page = await visit(t, `messages/${id}`, { expected: [/404/] })
        await press(page, 'Erase…')
        await page.getByLabel(choice).check()
        await page.getByRole('dialog').getByRole('textbox').fill('erase')
        await page.getByRole('dialog').getByRole('button', { name: 'Erase' }).click()
        await says(page, 'Messages kept')
        assert.equal((await cluster.api('GET', '/api/topics/people')).messages, left)
    }
})

test('a replay of what was filtered out keeps to the present filter', async (t) => {
    const { cluster, publisher, got } = await line('tenants', { filter: { attributes: { tenant: 'a' } } })
    const path = `/api/publishers/${publisher.id}`
    for (const tenant of ['b', 'c']) {
        await cluster.api('POST', '/api/messages', { topic: 'tenants', payload: tenant, attributes: { tenant } })
    }
    await until('both are filtered', async () => (await cluster.api('GET', path)).filtered === 2)
    await cluster.api('PATCH', path, { filter: { attributes: { tenant: ['a', 'b'] } } })
    const page = await visit(t, `publishers/${publisher.id}/replay`)
    await page.getByLabel('filtered out').check()
    await press(page, 'Count messages…')
    await press(page, 'Send 1 again')
    await says(page, '1 of 1')
    assert.deepEqual(got(), ['"b"'])
})
