/* A form or dialog shows the result of its last attempt, and the true cause of a failure. */
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { atEnd, once, open, press, says, startCluster, unfold } from '../world.mjs'

const expected = [/status of 4\d\d/]
const office = once(() => startCluster(1))

/** Makes a topic with one publisher, and gives what a test needs of them. */
async function line(name, options = {}) {
    const { cluster, receiver } = await office()
    await cluster.api('POST', '/api/topics', { name })
    const { id } = await cluster.api('POST', '/api/publishers', { topic: name, target: `${receiver.url}/${name}`, ...options })
    const path = `/api/publishers/${id}`
    return {
        cluster,
        receiver,
        id,
        path,
        url: cluster.nodes[0].url,
        publish: (more = {}) => cluster.api('POST', '/api/messages', { topic: name, payload: {}, ...more }),
        has: (counter, number) => until(`${number} are ${counter}`, async () => (await cluster.api('GET', path))[counter] === number),
    }
}

test('a refused message is not shown as published, and its folded field opens', async (t) => {
    const { url } = await line('refused')
    const page = await open(t, url, 'publish?topic=refused', { expected })
    await page.getByLabel('Payload').fill('{"a":1}')
    await press(page, 'Publish')
    await says(page, 'Published as message')
    await unfold(page, 'Attributes, key, time')
    await page.getByLabel('Attributes').fill('{"attempt":2}')
    await unfold(page, 'Attributes, key, time')
    await press(page, 'Publish')
    await page.locator('[aria-invalid=true]').waitFor({ state: 'attached' })
    assert.equal(await page.getByText('Published as message').count(), 0)
    await page.locator('textarea:focus[aria-invalid=true]').waitFor()
    assert.equal(await page.locator('main [role=alert]').count(), 1)
    await page.getByLabel('Attributes').fill('')
    await page.getByLabel('Send at').fill('2100-01-31T17:05')
    await press(page, 'Publish')
    await says(page, 'It will be sent on 31 Jan 2100 at 17:05.')
})

test('a cancelled replay counts on until its requests have ended', async (t) => {
    const { receiver, url, id, publish, has } = await line('cancelled', { max_in_flight: 2 })
    for (let count = 0; count < 6; count++) await publish()
    await has('delivered', 6)
    const { promise: held, resolve: release } = Promise.withResolvers()
    receiver.answer('/cancelled', 200, '', { after: held })
    const again = () => receiver.got.filter(({ path }) => path === '/cancelled').length - 6
    const page = await open(t, url, `publishers/${id}/replay`)
    await press(page, 'Count messages…')
    await press(page, 'Send 6 again')
    await until('requests are in flight', () => again() > 0)
    await press(page, 'Cancel replay')
    await says(page, 'Cancelled after 0 messages')
    release()
    await has('backlog', 0)
    await says(page, `: ${again()} delivered`)
})

test('dead letters are blamed on their own failure, and not on a later one', async (t) => {
    const { receiver, url, id, publish, has } = await line('blamed', { dead_statuses: [422], seconds_retry: 1 })
    receiver.answer('/blamed', 422)
    await publish()
    await has('dead', 1)
    const statuses = [500]
    receiver.answers.set('/blamed', () => ({ status: statuses.pop() ?? 200 }))
    await publish()
    await has('delivered', 1)
    const page = await open(t, url, `publishers/${id}`)
    await press(page, 'Send 1 dead letter again…')
    assert.match(await page.getByText('The last failure').innerText(), /was 422/)
    await says(page.locator('.verdict'), '422 Unprocessable')
    await says(page.locator('.figures'), 'the newest: 422')
    await page.goto('./')
    await says(page.locator('[data-kind=dead_letters]'), 'returns 422')
})

test('superseded dead letters are named, and nobody is asked to send none', async (t) => {
    const { cluster, receiver, url, id, path, publish, has } = await line('superseded', { dead_statuses: [422], ordering: 'key', collapse_seconds: 1 })
    receiver.answer('/superseded', 422)
    await publish({ key: 'a' })
    await has('dead', 1)
    receiver.answer('/superseded', 200)
    const delivered = await publish({ key: 'a' })
    await has('delivered', 1)
    await until('it is superseded', async () => (await cluster.api('POST', `${path}/replay`, { state: 'dead', dry_run: true })).matched === 0)
    const page = await open(t, url, `publishers/${id}`)
    await press(page, 'Send up to 1 dead letter again…')
    await says(page, 'There is nothing to send again')
    assert.match(await page.getByRole('dialog').innerText(), /^There is nothing to send again[^]*1 dead letter will not be sent, because later messages supersede them/)
    await page.goto('messages?topic=superseded')
    await page.getByLabel(`Choose ${delivered.id}`, { exact: true }).check()
    await press(page, 'Send 0 of 1 again…')
    await says(page, 'There is nothing to send again')
})

test('a replay of filtered messages bypasses the filter only on request, and refuses a reversed range', async (t) => {
    const { url, id, publish, has } = await line('counted', { filter: { attributes: { kind: 'a' } } })
    for (const kind of ['a', 'b', 'b']) await publish({ attributes: { kind } })
    await has('filtered', 2)
    await has('delivered', 1)
    const page = await open(t, url, `publishers/${id}/replay`)
    await page.getByLabel('filtered out').check()
    await press(page, 'Count messages…')
    await says(page, 'The messages')
    assert.match(await page.getByRole('dialog').innerText(), /^Send 1 message again[^]*leaves 2 filtered out messages. The publisher’s filter excludes/)
    await press(page, 'Cancel')
    await page.getByLabel('Skip messages if').uncheck()
    await press(page, 'Count messages…')
    await says(page, /^Send 3 messages again/)
    await says(page, '2 of these messages will be sent although the publisher’s filter excludes them')
    await press(page, 'Cancel')
    await page.getByLabel('Until').fill('2020-01-31')
    await says(page, /The range would begin .*, but end on 31 Jan 2020/)
})

test('a ticked scheduled message without a publisher is cancelled', async (t) => {
    const { cluster } = await office()
    await cluster.api('POST', '/api/topics', { name: 'unread' })
    const { id } = await cluster.api('POST', '/api/schedule_messages', { topic: 'unread', payload: 1, schedule_at: '2100-01-01T00:00:00Z' })
    const page = await open(t, cluster.nodes[0].url, 'messages?topic=unread')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Discard 1…')
    assert.match(await page.getByRole('dialog').innerText(), /^Discard 1 message\?/)
    await press(page, 'Discard 1')
    await until('it is cancelled', async () => (await cluster.api('GET', `/api/messages/${id}`)).cancelled)
})

test('a cancelled message that was sent again says so', async (t) => {
    const { cluster, url, id: publisher, has } = await line('revived')
    const { id } = await cluster.api('POST', '/api/schedule_messages', { topic: 'revived', payload: 1, schedule_at: '2100-01-01T00:00:00Z' })
    await cluster.api('POST', `/api/messages/${id}/discard`, {})
    const page = await open(t, url, `messages/${id}`)
    await says(page.locator('dt'), /^Cancelled$/)
    await cluster.api('POST', `/api/messages/${id}/retry`, { publisher })
    await has('delivered', 1)
    await says(page.locator('dt'), /^Was cancelled$/)
    await says(page, 'and sent again since')
})

test('“Try one first” waits for a paused publisher, and then shows the result', async (t) => {
    const { cluster, receiver, url, id, path, publish, has } = await line('resting', { dead_statuses: [422] })
    receiver.answer('/resting', 422)
    await publish()
    await has('dead', 1)
    await cluster.api('POST', `${path}/pause`, {})
    receiver.answer('/resting', 200)
    const page = await open(t, url, `publishers/${id}`)
    await press(page, 'Send 1 dead letter again…')
    await press(page, 'Try one first')
    await says(page, 'will be sent when the publisher is resumed')
    await cluster.api('POST', `${path}/resume`, {})
    await says(page.getByRole('dialog'), '200 OK')
})

test('a replay’s time is shown as it was understood, apart from the examples', async (t) => {
    const { url, id } = await line('timed')
    const page = await open(t, url, `publishers/${id}/replay`)
    await page.getByLabel('Received since').fill('2020-01-31T09:30')
    assert.match(await page.getByText('31 Jan 2020').innerText(), /^That is on 31 Jan 2020 at 09:30\. You can/)
})

test('a new publisher can sign with the secret that its receiver has', async (t) => {
    const { cluster, receiver, url } = await line('signed')
    const page = await open(t, url, 'publishers/new?topic=signed')
    await page.getByLabel('Target', { exact: true }).fill(`${receiver.url}/own`)
    await unfold(page, 'Authentication')
    await page.getByLabel('Sign requests').check()
    const secret = 'text:a secret that the receiver has'
    await page.getByLabel('Existing signing secret').fill(secret)
    await page.getByRole('group', { name: 'Signing secret' }).waitFor({ state: 'detached' })
    await press(page, 'Create publisher')
    await page.waitForURL(/publishers\/\d+$/)
    assert.deepEqual((await cluster.api('POST', `/api${new URL(page.url()).pathname}/compare`, { secret })).changes, [])
})

test('a conflict lists the settings that have changed, and no counters', async (t) => {
    const { cluster, url, id, path, publish, has } = await line('edited')
    const page = await open(t, url, `publishers/${id}/edit`, { expected })
    await page.getByLabel('Description', { exact: true }).fill('mine')
    await publish()
    await has('delivered', 1)
    await cluster.api('PATCH', path, { seconds_timeout: 7 })
    await press(page, 'Save')
    await says(page, 'Somebody else changed')
    assert.deepEqual(await page.locator('.notice .changes li').allInnerTexts(), ['Timeout, seconds: 30 → 7'])
})

test('closing an inbox says what follows', async (t) => {
    const { cluster } = await office()
    await cluster.api('POST', '/api/topics', { name: 'closed', inbox: 'github', inbox_secret: 'a secret of the sender' })
    const page = await open(t, cluster.nodes[0].url, 'topics/closed/edit')
    await page.getByLabel('Accepts webhooks from').selectOption('Nobody')
    assert.match(await page.getByRole('status').filter({ hasText: 'What changes' }).innerText(), /404.*signing secret is deleted/)
})

const portal = once(async () => {
    const file = join(tmpdir(), `postoffice-ui-types-${process.pid}`)
    writeFileSync(file, 'order.paid\norder.refunded\n')
    const { cluster, receiver } = await startCluster(1, [`--event-types-file=${file}`])
    atEnd(() => rmSync(file))
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'boss', role: 'admin' })).token
    await cluster.api('POST', '/api/topics', { name: 'acme' })
    const tokenOf = async (name, role = 'subscribe') => (await cluster.api('POST', '/api/tokens', { name, role, ...(role === 'subscribe' ? { topics: ['acme'] } : {}) })).token
    return { cluster, receiver, tokenOf, url: cluster.nodes[0].url }
})

test('the portal’s test sends the chosen type, and says if the filter excludes it', async (t) => {
    const { cluster, receiver, tokenOf, url } = await portal()
    const filter = { attributes: { type: 'order.paid' } }
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'acme', target: `${receiver.url}/typed`, of_customer: 'yes', filter })
    await cluster.api('POST', '/api/messages', { topic: 'acme', payload: { type: 'order.paid', order: 7 }, attributes: { type: 'order.paid' } })
    const page = await open(t, url, `publishers/${id}`, { token: await tokenOf('tester') })
    await press(page, 'Test…')
    await press(page, 'Fill in the newest event')
    await says(page, 'This is a copy')
    await page.getByLabel('Event type').selectOption('order.refunded')
    await press(page, 'Send test')
    await page.locator('.result').waitFor()
    const { body } = receiver.got.find(({ headers }) => headers['postoffice-test'] === 'true')
    assert.deepEqual(JSON.parse(body), { type: 'order.refunded', order: 7 })
    await says(page, 'A real event like this would not be sent, because the filter excludes it')
})

test('a link outlasts a failed request', async (t) => {
    const { tokenOf, url } = await portal()
    const page = await open(t, url, 'sign-in', { expected: [/Failed to load resource/] })
    let isDown = true
    await page.route('**/api/session', (route) => (isDown && route.request().method() === 'POST' ? route.abort() : route.continue()))
    const token = await tokenOf('patient')
    await page.goto(`./#token=${token}`)
    assert.match(await page.locator('.door').innerText(), /Trying again/)
    assert.ok(page.url().includes(token))
    isDown = false
    await page.getByRole('heading', { name: 'Endpoints', level: 1 }).waitFor()
    assert.ok(!page.url().includes(token))
})

test('a customer’s new link keeps the open form and its signing secret', async (t) => {
    const { tokenOf, url } = await portal()
    const page = await open(t, url, `publishers/new#token=${await tokenOf('monday')}`)
    const secret = () => page.getByRole('group', { name: 'Signing secret' }).innerText()
    const before = await secret()
    await page.goto(`publishers/new#token=${await tokenOf('tuesday')}`)
    await says(page, 'tuesday')
    assert.equal(await secret(), before)
})

test('a program’s token lands on the routes that it may use', async (t) => {
    const { tokenOf, url } = await portal()
    const page = await open(t, url, '', { token: await tokenOf('saver', 'backup') })
    assert.equal(await page.locator('h1').innerText(), 'API')
    await says(page, 'GET /api/backup')
    assert.equal(await page.getByText('/api/tokens').count(), 0)
})
