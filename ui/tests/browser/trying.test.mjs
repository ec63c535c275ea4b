/* Tests, deletions and replays: a page says what it will send, and sends nothing unasked. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { isInSight, once, open, press, says, settled, startCluster, unfold } from '../world.mjs'

const digits = '12345678901234567890'
const deletes = { delete_when: { payload: { '/op': 'd' } }, delete_path: '/{{/payload/id}}' }
const warning = 'Sending again ignores the order.'

const node = once(() => startCluster(1))
const field = (page, name) => page.getByRole('textbox', { name, exact: true })

/** Makes a topic with these messages and one publisher, and gives what its target has got. */
async function prepare(topic, messages, options) {
    const { cluster, receiver } = await node()
    await cluster.api('POST', '/api/topics', { name: topic })
    const ids = []
    for (const members of messages) ids.push((await cluster.api('POST', '/api/messages', `{"topic":"${topic}",${members}}`)).id)
    await until('the cluster knows deletions', async () => (await cluster.api('GET', '/api/session')).level >= 10)
    const { id } = await cluster.api('POST', '/api/publishers', { topic, target: `${receiver.url}/${topic}`, ...options })
    return {
        id,
        ids,
        cluster,
        receiver,
        visit: (t, address, options) => open(t, cluster.nodes[0].url, address, options),
        got: () => receiver.got.filter(({ path }) => path.startsWith(`/${topic}`)),
        stored: () => cluster.api('GET', `/api/publishers/${id}`),
    }
}

test('a test opens with the sample, and is filled on request from the newest message that the filter selects', async (t) => {
    const messages = [`"key":"k1","attributes":{"type":"paid"},"payload":{"n":${digits},"a":[]}`, '"attributes":{"type":"private"},"payload":2']
    const { id, visit, got } = await prepare('samples', messages, { from_now: true, filter: { attributes: { type: 'paid' } } })
    const page = await visit(t, `publishers/${id}`)
    const payload = field(page, 'Payload')
    await press(page, 'Test…')
    await settled(page)
    assert.equal(await payload.inputValue(), '{"type":"paid","test":true}')
    await press(page, 'Fill in the newest message')
    await says(page, /This is a copy of message/)
    assert.equal(await payload.inputValue(), `{\n  "n": ${digits},\n  "a": []\n}`)
    assert.deepEqual([await field(page, 'Key').inputValue(), await field(page, 'Attributes').inputValue()], ['k1', 'type: paid'])
    assert.deepEqual(got(), [])
    await press(page, 'Send test')
    await says(page, 'The target accepts requests.')
    await press(page, 'Use the sample')
    await press(page, 'Send test')
    await until('both have arrived', () => got().length === 2)
    assert.deepEqual(got().map(({ body }) => body), [`{"n":${digits},"a":[]}`, '{"type":"paid","test":true}'])
})

test('a test opens filled if a template needs values, and shows that it is loading', async (t) => {
    const { id, visit, got } = await prepare('keyed', ['"key":"k7","payload":1'], { from_now: true, path_template: '/{{/key}}' })
    const page = await visit(t, `publishers/${id}`)
    const { promise: held, resolve: release } = Promise.withResolvers()
    await page.route('**/preview', (route) => held.then(() => route.continue()))
    await press(page, 'Test…')
    await says(page, 'Loading the message…')
    release()
    await says(page, /This is a copy of message/)
    assert.deepEqual(got(), [])
    await field(page, 'Key').press('Enter')
    await says(page, '/keyed/k7')
})

test('a test is filled from the newest message even if a template fails for it, and never unasked from a deletion', async (t) => {
    const messages = ['"payload":{"id":7,"op":"d"}', '"payload":{"id":7,"op":"c"}']
    const { id, ids, cluster, visit, got } = await prepare('newest', messages, { from_now: true, ordering: 'key', path_template: '/{{/payload/ID}}', ...deletes })
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Test…')
    await says(page, `This is a copy of message ${ids[1]}.`)
    await press(page, 'Close')
    await cluster.api('POST', `/api/publishers/${id}/pause`, {})
    // The delete path fails for the second.
    for (const payload of [{ id: 7, op: 'd' }, { op: 'd' }]) {
        const deletion = await cluster.api('POST', '/api/messages', { topic: 'newest', payload })
        await press(page, 'Test…')
        await says(page, 'The newest message is a deletion, so it was not filled in.')
        assert.equal(await field(page, 'Payload').inputValue(), '{"test":true}')
        await press(page, 'Fill in the newest message')
        await says(page, `This is a copy of message ${deletion.id}, which is a deletion.`)
        await press(page, 'Close')
    }
    assert.deepEqual(got(), [])
})

test('a test is not filled unasked from a message that was discarded for its publisher', async (t) => {
    const { id, ids, cluster, visit } = await prepare('unwanted', ['"key":"k","payload":1'], { active: false, path_template: '/{{/key}}' })
    await cluster.api('POST', `/api/messages/${ids[0]}/discard`, { publisher: id })
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Test…')
    await says(page, 'The newest message was discarded for this publisher, so it was not filled in.')
    assert.equal(await field(page, 'Payload').inputValue(), '{"test":true}')
    await press(page, 'Fill in the newest message')
    await says(page, `This is a copy of message ${ids[0]}, which was discarded for this publisher.`)
})

test('a test with a copy of a message warns that it ignores an order, and names a dead deletion', async (t) => {
    const { receiver } = await node()
    receiver.answer('/late/7', 422)
    const { ids, visit, stored } = await prepare('late', ['"payload":{"id":7,"op":"d"}'], { ordering: 'key', max_attempts: 1, ...deletes })
    await until('it is dead', async () => (await stored()).dead === 1)
    const page = await visit(t, `messages/${ids[0]}`)
    await press(page, 'Edit and test…')
    await says(page.getByRole('dialog'), warning)
    await says(page, `This is a copy of message ${ids[0]}, which is a deletion.`)
    await press(page, 'Use the sample')
    await page.getByText(warning).waitFor({ state: 'detached' })
})

test('a dead letter is edited, tested and discarded', async (t) => {
    const { receiver } = await node()
    receiver.answers.set('/repairs', (body) => ({ status: body.includes('XX') ? 422 : 200 }))
    const { ids, visit, got, stored } = await prepare('repairs', ['"payload":{"country":"XX"}', '"payload":"newer"'], { max_attempts: 1 })
    const page = await visit(t, `messages/${ids[0]}`)
    await press(page, 'Edit and test…')
    await says(page, `This is a copy of message ${ids[0]}.`)
    await field(page, 'Payload').fill('{"country": "DE"}')
    await press(page, 'Send test')
    await says(page, /only then discard the dead letter/)
    assert.equal(got().at(-1).body, '{"country": "DE"}')
    await press(page, 'Close')
    await press(page, 'Discard')
    await until('it is discarded', async () => (await stored()).discarded === 1)
})

test('the form previews deletions, and a test warns that it really deletes', async (t) => {
    const { id, visit, got, receiver, stored } = await prepare('docs', ['"payload":{"id":1}', '"payload":{"id":1,"op":"d"}'], { from_now: true, ordering: 'key' })
    const page = await visit(t, `publishers/${id}/edit`)
    await unfold(page, 'Deletions')
    await page.getByLabel('Delete when').fill(JSON.stringify(deletes.delete_when))
    await page.getByLabel('Delete path').fill(deletes.delete_path)
    for (const text of ['1 of them would be sent as DELETE.', `DELETE ${receiver.url}/docs/1`]) await says(page, text)
    await press(page, 'Save')
    await page.waitForURL(/publishers\/\d+$/)
    assert.deepEqual((await stored()).delete_when, deletes.delete_when)
    await page.reload()
    await press(page, 'Test…')
    await says(page, 'really deletes')
    await press(page, 'Fill in the newest message')
    await says(page, /This is a copy of message \d+, which is a deletion/)
    assert.deepEqual(got(), [])
    receiver.answer('/docs/1', 404)
    await press(page, 'Send test')
    await says(page, /The test was a DELETE request.*404.*success_statuses/)
})

test('each way to send again says first what it does to an order', async (t) => {
    const { receiver } = await node()
    receiver.answer('/ordered', 422)
    const { id, ids, cluster, visit, got, stored } = await prepare('ordered', ['"payload":1'], { ordering: 'key', max_attempts: 1 })
    await until('it is dead', async () => (await stored()).dead === 1)
    const waits = 'new messages wait behind it'
    const partial = `not selected are not sent again.*${waits}`
    const ways = [
        [`publishers/${id}`, 'Send 1 dead letter again…', partial],
        [`publishers/${id}/replay`, 'Count messages…', waits],
        [`publishers?host=${new URL(receiver.url).host}`, 'Send dead letters again…', partial],
        [`messages?publisher=${id}`, 'Send 1 again…', warning],
        [`messages/${ids[0]}`, 'Send again', warning],
    ]
    const page = await visit(t, 'topics')
    for (const [address, button, said] of ways) {
        await page.goto(address)
        if (address.startsWith('messages?')) await page.locator('tbody').getByRole('checkbox').check()
        await press(page, button)
        await says(page.getByRole('dialog'), new RegExp(said, 's'))
    }
    assert.equal(got().length, 1)
    await press(page.getByRole('dialog'), 'Send again')
    await until('it is sent again', () => got().length === 2)

    await cluster.api('PATCH', `/api/publishers/${id}`, { ordering: 'none' })
    await page.goto(`publishers/${id}`)
    await press(page, 'Send 1 dead letter again…')
    await page.getByRole('button', { name: 'Send 1 again' }).waitFor()
    assert.equal(await page.getByText(/overwrite its data|wait behind it/).count(), 0)
})

test('a dead letter that would overwrite newer data is offered the replay that keeps the order', async (t) => {
    const { receiver } = await node()
    receiver.answers.set('/mirror', (body) => ({ status: body === '1' ? 422 : 200 }))
    const messages = ['"key":"a","payload":1', '"key":"a","payload":2', '"key":"b","payload":3']
    const { id, ids, visit, got, stored } = await prepare('mirror', messages, { ordering: 'key', max_attempts: 1, method: 'PUT', ...deletes })
    await until('it is overtaken', async () => (await stored()).delivered === 2)
    receiver.answer('/mirror', 200)
    const page = await visit(t, `publishers?host=${new URL(receiver.url).host}`, { expected: [/409/] })
    await press(page, 'Send dead letters again…')
    await says(page.getByRole('dialog'), 'are left out, because their dead letters could overwrite newer data')
    await page.goto(`publishers/${id}`)
    await press(page, 'Send 1 dead letter again…')
    await press(page, 'Overwrite anyway…')
    await says(page.getByRole('dialog'), /not selected are not sent again.* An old deletion/s)
    await page.goto(`messages/${ids[0]}`)
    await press(page, 'Send again')
    await says(page.getByRole('dialog'), 'could overwrite newer data')
    await press(page, 'Include the later ones…')
    await press(page, 'Send 2 again')
    await until('both arrive', () => got().length === 5)
    assert.deepEqual(got().slice(3).map(({ body }) => body), ['1', '2'])
})

test('a mirror asks before its replay is cancelled, and shows that it has stopped halfway', async (t) => {
    const { cluster, receiver } = await node()
    const { id, visit, got, stored } = await prepare('halfway', ['"key":"a","payload":1', '"key":"a","payload":2'], { ordering: 'key', method: 'PUT' })
    await until('both arrive', async () => (await stored()).delivered === 2)
    receiver.answers.set('/halfway', (body) => ({ status: body === '2' ? 500 : 200 }))
    await cluster.api('POST', `/api/publishers/${id}/replay`, {})
    await until('the later one fails', () => got().length >= 4)
    const page = await visit(t, `replays?publisher=${id}`)
    await press(page, 'Cancel replay')
    await press(page, 'Let it finish')
    await press(page, 'Cancel replay')
    await press(page, 'Pause the publisher')
    await until('it is paused', async () => (await stored()).state === 'paused')
    await press(page, 'Cancel replay')
    await press(page, 'Cancel it anyway')
    await says(page, 'It has stopped halfway')
})

test('a discarded message at a mirror is offered with the later ones, and is not left out', async (t) => {
    const { cluster, receiver } = await node()
    receiver.answers.set('/undone', (body) => ({ status: body === '1' ? 422 : 200 }))
    const { id, ids, visit, got, stored } = await prepare('undone', ['"key":"a","payload":1', '"key":"a","payload":2'], { ordering: 'key', max_attempts: 1, method: 'PUT' })
    await until('it is overtaken', async () => (await stored()).delivered === 1)
    await cluster.api('POST', `/api/messages/${ids[0]}/discard`, { publisher: id })
    receiver.answer('/undone', 200)
    const page = await visit(t, `messages/${ids[0]}`, { expected: [/409/] })
    await press(page, 'Send again')
    await press(page, 'Include the later ones…')
    await press(page, 'Send 2 again')
    await until('both arrive', () => got().length === 4)
    assert.deepEqual(got().slice(2).map(({ body }) => body), ['1', '2'])
})

test('a preview without a match says why, and a corrected filter is offered its replay', async (t) => {
    const { id, visit, got, stored } = await prepare('typos', ['"payload":{"country":"DE"}'], { filter: { payload: { '/country': 'de' } } })
    await until('it is excluded', async () => (await stored()).filtered === 1)
    const page = await visit(t, `publishers/${id}`)
    await says(page, 'If you expected deliveries, check the filter.')
    await press(page, 'Edit', 'link')
    await says(page.getByRole('region', { name: 'Preview' }), 'payload "/country" is "DE"')
    await unfold(page, 'Which messages')
    await page.getByLabel('Filter').fill('{"payload": {"/total": {"gte": "1"}}}')
    await says(page, /^Filter: At payload › \/total › gte: /)
    await page.getByLabel('Filter').fill('{"payload": {"/country": "DE"}}')
    await press(page, 'Save')
    await press(page, 'Send the excluded messages…')
    await press(page, 'Send 1 again')
    await until('it arrives', () => got().length === 1)
})

test('in a low window, the result of a test comes into sight', async (t) => {
    const { id, visit } = await prepare('low', [])
    const page = await visit(t, `publishers/${id}`)
    await page.setViewportSize({ width: 390, height: 400 })
    await press(page, 'Test…')
    await field(page, 'Key').press('Enter')
    assert.ok(await isInSight(page.getByText('Request headers')))
})

test('a discarded delivery keeps its place on the page of its message', async (t) => {
    const { ids, cluster, receiver, visit } = await prepare('places', ['"payload":1'], { active: false })
    await cluster.api('POST', '/api/publishers', { topic: 'places', target: `${receiver.url}/second`, active: false })
    const page = await visit(t, `messages/${ids[0]}`)
    const first = page.getByRole('article').first()
    await press(first, 'Discard')
    await page.getByRole('article', { name: /discarded/i }).waitFor()
    assert.match(await first.getAttribute('aria-label'), /places: discarded/i)
})

test('the second click of a double click does not resume the publisher whose card has moved up', async (t) => {
    const { cluster, receiver } = await startCluster(1)
    await cluster.api('POST', '/api/topics', { name: 'twice' })
    for (const reason of ['one', 'two']) {
        const { id } = await cluster.api('POST', '/api/publishers', { topic: 'twice', target: `${receiver.url}/${reason}` })
        await cluster.api('POST', `/api/publishers/${id}/pause`, { reason })
    }
    await cluster.api('POST', '/api/messages', { topic: 'twice', payload: 1 })
    const page = await open(t, cluster.nodes[0].url, '')
    const buttons = page.getByRole('button', { name: 'Resume', exact: true })
    await buttons.nth(1).waitFor()
    await buttons.first().click()
    await buttons.nth(1).waitFor({ state: 'detached' })
    await buttons.hover()
    await page.mouse.down({ clickCount: 2 })
    await page.mouse.up({ clickCount: 2 })
    await settled(page)
    assert.equal((await cluster.api('GET', '/api/publishers?state=paused')).data.length, 1)
})

test('an unchanged copy keeps its bytes, and a copy of a webhook says that it is not the original', async (t) => {
    const { id, visit, got } = await prepare('spaced', ['"payload":{"n":  1, "a": [ ]}'], { from_now: true, body_format: 'original' })
    const page = await visit(t, `publishers/${id}`)
    await press(page, 'Test…')
    await press(page, 'Fill in the newest message')
    await says(page, 'A test is not the original webhook.')
    await press(page, 'Send test')
    await says(page, 'The target accepts requests.')
    assert.deepEqual(got().map(({ body }) => body), ['{"n":  1, "a": [ ]}'])
})
