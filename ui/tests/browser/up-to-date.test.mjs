/* What a page shows is current, or visibly old. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { isInSight, once, open, press, says, startCluster } from '../world.mjs'

const office = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'boss', role: 'admin' })).token
    const visit = (t, address, options = {}) => open(t, cluster.nodes[0].url, address, { token: cluster.token, ...options })
    return { cluster, receiver, visit }
})

test('the first steps stay until a message has been published', async (t) => {
    const { cluster, receiver, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'first' })
    await cluster.api('POST', '/api/publishers', { topic: 'first', target: receiver.url })
    const page = await visit(t, '')
    await says(page.locator('[aria-current=step]'), 'Publish a message')
    await cluster.api('POST', '/api/messages', { topic: 'first', payload: 1 })
    await page.locator('.figures').waitFor()
})

test('a frozen node is noticed before a request times out, and the page is dimmed', async (t) => {
    const { cluster, visit } = await office()
    const page = await visit(t, 'cluster')
    await says(page, 'Live from node 1')
    const failed = []
    page.on('requestfailed', (request) => failed.push(request.url()))
    const dimming = () => page.locator('main').evaluate((main) => window.getComputedStyle(main).filter)
    const { process: node } = cluster.nodes[0]
    node.kill('SIGSTOP')
    try {
        await says(page, 'No connection to this node since')
        assert.deepEqual(failed, [])
        assert.notEqual(await dimming(), 'none')
    } finally {
        node.kill('SIGCONT')
    }
    await says(page, 'Live from node 1')
    assert.equal(await dimming(), 'none')
})

test('a list follows changes that have no event, and says when it cannot', async (t) => {
    const { cluster, visit } = await office()
    const page = await visit(t, 'tokens', { expected: [/status of 503/] })
    await says(page, 'Live from node 1')
    for (const name of ['early', 'late']) {
        await cluster.api('POST', '/api/tokens', { name, role: 'read' })
        await page.getByRole('button', { name: `Revoke ${name}` }).waitFor()
    }
    await page.route('**/api/tokens?*', (route) => route.fulfill({ status: 503 }))
    await says(page, /^As of /)
    await page.locator('.old table').waitFor()
})

test('erased payloads leave an open list, and the eraser gets a confirmation', async (t) => {
    const { cluster, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'people' })
    const publish = () => cluster.api('POST', '/api/messages', { topic: 'people', key: 'ada', payload: 'Lovelace' })
    await publish()
    const { id } = await publish()
    const list = await visit(t, 'messages?topic=people')
    await says(list, 'Lovelace')
    const page = await visit(t, `messages/${id}`, { expected: [/status of 404/] })
    await press(page, 'Erase…')
    await page.getByLabel('All of this topic').check()
    await page.getByLabel('Type erase').fill('erase')
    await press(page, 'Erase')
    await says(list, '2 messages no longer match')
    assert.doesNotMatch(await list.locator('main').innerText(), /Lovelace|ada/)
    await says(page, '2 messages were erased.')
})

test('a message’s page is not shown from memory', async (t) => {
    const { cluster, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'forgotten' })
    const { id } = await cluster.api('POST', '/api/messages', { topic: 'forgotten', payload: 'Hopper' })
    const page = await visit(t, `messages/${id}`)
    await says(page, 'Hopper')
    await press(page, 'Tokens', 'link')
    await page.getByRole('button', { name: 'Revoke boss' }).waitFor()
    const asked = new Promise((done) => page.route(`**/api/messages/${id}`, done))
    await page.goBack()
    await asked
    assert.doesNotMatch(await page.locator('main').innerText(), /Hopper/)
})

test('a type is shown whole and can be searched for, and Back returns to the row', async (t) => {
    const { cluster, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'typed' })
    const type = 'customer.subscription.updated'
    await cluster.api('POST', '/api/bulk_messages', { topic: 'typed', payload: Array(70).fill(1), attributes: { type } })
    const page = await visit(t, `messages?q=${type}`)
    await page.getByText('but there are messages of the type').getByRole('link').click()
    await page.getByRole('button', { name: 'Show more' }).last().click()
    const row = page.locator('tbody tr').nth(65)
    assert.ok(await row.locator('.event-type').evaluate((cell) => cell.scrollWidth <= cell.clientWidth))
    await row.getByRole('link').first().click()
    await says(page, 'Public id')
    await page.goBack()
    await until('the row is in sight', () => isInSight(row))
})

test('the audit log names a changed credential and a deleted publisher, and finds them', async (t) => {
    const { cluster, receiver, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'audited' })
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'audited', target: receiver.url, name: 'crm', bearer_token: 'first' })
    await cluster.api('PATCH', `/api/publishers/${id}`, { bearer_token: 'second' })
    await cluster.api('DELETE', `/api/publishers/${id}`)
    const page = await visit(t, 'audit?subject=crm')
    await says(page, `publisher.delete publisher/${id} (crm, topic audited)`)
    await press(page, 'Bearer token')
    await says(page, 'a new value')
})

for (const [index, [what, address, ...buttons]] of [
    ['a form’s preview', '/edit'],
    ['the samples of a replay', '/replay', 'Count messages…'],
    ['a test’s copy', '', 'Test…', 'Fill in the newest message'],
].entries()) {
    test(`an erased payload leaves ${what}`, async (t) => {
        const { cluster, receiver, visit } = await office()
        const topic = `copied-${index}`
        await cluster.api('POST', '/api/topics', { name: topic })
        const publisher = await cluster.api('POST', '/api/publishers', { topic, target: receiver.url })
        const { id } = await cluster.api('POST', '/api/messages', { topic, payload: 'Noether' })
        await until('it is delivered', async () => (await cluster.api('GET', `/api/publishers/${publisher.id}`)).delivered === 1)
        const page = await visit(t, `publishers/${publisher.id}${address}`, { expected: [/status of 404/] })
        const isShown = () => page.evaluate(() => [document.body.innerText, ...[...document.querySelectorAll('textarea')].map(({ value }) => value)].join().includes('Noether'))
        for (const button of buttons) await press(page, button)
        await until('the payload is shown', isShown)
        await cluster.api('DELETE', `/api/messages/${id}`)
        await says(page, 'no longer exists')
        await until('the payload is gone', async () => !(await isShown()))
    })
}

test('a key and a publisher are found as their lists show them', async (t) => {
    const { cluster, receiver, visit } = await office()
    await cluster.api('POST', '/api/topics', { name: 'listed' })
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'listed', target: `${receiver.url}/listed` })
    await cluster.api('POST', '/api/messages', { topic: 'listed', key: 'customer-17', payload: 'Franklin' })
    const page = await visit(t, 'messages?q=customer-17')
    await page.getByText('but there are messages with the key').getByRole('link').click()
    await says(page, 'Franklin')
    for (const shown of [`#${id}`, `listed → 127.0.0.1:${receiver.port}/listed`, `listed → 127.0.0.1:${receiver.port}/listed #${id}`]) {
        await page.goto(`publishers?q=${encodeURIComponent(shown)}`)
        await page.locator(`tbody a[href="publishers/${id}"]`).waitFor()
        assert.equal(await page.locator('main input[type=search]').inputValue(), shown)
    }
})
