/* Each test follows a piece of advice as it is shown, with the defaults, and the problem ends. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import test from 'node:test'
import { promisify } from 'node:util'
import { Cluster, program, until } from '../cluster.mjs'
import { atEnd, clipboard, copied, once, open, press, says, startCluster } from '../world.mjs'

const node = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const post = (path, body = {}) => cluster.api('POST', `/api/${path}`, body)
    const get = (path) => cluster.api('GET', `/api/${path}`)
    cluster.token = (await post('tokens', { name: 'boss', role: 'admin' })).token
    const { url } = cluster.nodes[0]
    const visit = (t, address, options) => open(t, url, address, { token: cluster.token, ...options })
    const customer = async (topic, options = {}) => {
        await post('topics', { name: topic, ...options })
        return (await post('tokens', { name: topic, role: 'subscribe', topics: [topic] })).token
    }
    return { cluster, receiver, post, get, url, visit, customer }
})

const inDays = (days) => new Date(Date.now() + days * 86_400_000).toISOString()

test('the card of an expiring token renews it', async (t) => {
    // Only a token that was made for over a week is announced, so this one is made a month ago.
    const cluster = new Cluster(1)
    atEnd(() => cluster.stop())
    const { environment } = cluster
    const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1')
    cluster.environment = { ...environment, LD_PRELOAD: library, FAKETIME: '-30d', FAKETIME_DONT_FAKE_MONOTONIC: '1', FAKETIME_FORCE_MONOTONIC_FIX: '0' }
    await cluster.start()
    const get = (path) => cluster.api('GET', `/api/${path}`)
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'boss', role: 'admin' })).token
    await cluster.api('POST', '/api/tokens', { name: 'shop', role: 'publish', expires_at: inDays(3) })
    await cluster.kill(0)
    cluster.environment = environment
    cluster.run(0)
    await cluster.ready()
    const page = await open(t, cluster.nodes[0].url, './', { token: cluster.token })
    await page.locator('[data-kind=token_expiring] .actions a').click()
    await press(page.getByRole('dialog'), 'Renew')
    await press(page, 'I have saved it')
    assert.ok((await get('tokens?q=shop')).data[0].expires_at > inDays(89))
    assert.deepEqual((await get('troubles')).data.filter(({ kind }) => kind === 'token_expiring'), [])
})

test('a rotation says which secret it ends, and a revocation keeps the focus', async (t) => {
    const { post, visit } = await node()
    await post('tokens', { name: 'twice', role: 'publish', expires_at: inDays(20) })
    await post('tokens/twice/rotate', { overlap_seconds: 3600 })
    const page = await visit(t, 'tokens?q=twice')
    await press(page, 'Rotate twice')
    await says(page.getByRole('dialog'), 'one of them stops working at once')
    await press(page, 'Cancel')
    await press(page, 'Renew twice')
    await press(page, 'Cancel')
    await press(page, 'Revoke twice')
    await press(page, 'Revoke')
    await page.locator('h1:focus').waitFor()
})

async function signInByCommand(t, cluster, variables, edit) {
    const page = await open(t, cluster.nodes[0].url, './')
    await page.getByText('Where do I get a token?').click()
    const env = { PATH: process.env.PATH, PROGRAM: program, ...variables }
    const script = `postoffice() { "$PROGRAM" "$@"; }; ${await edit(await page.locator('pre').innerText(), page)}`
    const { stdout } = await promisify(execFile)('sh', ['-c', script], { env, cwd: cluster.directory })
    const [token] = /po_[\w-]+/.exec(stdout)
    await until('the node knows it', async () => (await fetch(`${cluster.nodes[0].url}/api/topics`, { headers: { authorization: `Bearer ${token}` } })).ok)
    await page.getByLabel('Token', { exact: true }).fill(token)
    await press(page, 'Sign in')
    await page.getByRole('link', { name: 'Publishers' }).first().waitFor()
}

test('the sign-in page’s command gives a token that signs in', async (t) => {
    const { cluster } = await node()
    await signInByCommand(t, cluster, { POSTOFFICE_TOKEN: cluster.token }, (command) => command)
})

test('with a token file, the sign-in page’s command needs no admin token', async (t) => {
    const cluster = new Cluster(1)
    atEnd(() => cluster.stop())
    const file = `${cluster.directory}/tokens`
    const { stdout } = await promisify(execFile)(program, ['token', 'create', '--name=first', '--role=read', `--file=${file}`, '--quiet'])
    cluster.token = stdout.trim()
    cluster.settings.push(`--api-tokens-file=${file}`)
    await cluster.start()
    await signInByCommand(t, cluster, {}, async (command, page) => {
        await says(page, '--file FILE in place of --url')
        return command.replace(/--url .*/, '--file tokens')
    })
})

test('the card of a receiver that hangs offers no limit that would not help', async (t) => {
    const { receiver, post, get, visit } = await node()
    const { promise, resolve } = Promise.withResolvers()
    t.after(resolve)
    receiver.answer('/hangs', 200, '', { after: promise })
    await post('topics', { name: 'hangs' })
    const { id } = await post('publishers', { topic: 'hangs', target: `${receiver.url}/hangs`, seconds_timeout: 600 })
    await post('bulk_messages', { topic: 'hangs', payload: Array.from({ length: 100 }, (_, index) => index) })
    const page = await visit(t, './')
    const card = page.locator('.card', { hasText: 'would not help' })
    await card.waitFor({ state: 'attached' })
    assert.equal(await card.locator('.actions a').count(), 0)
    resolve()
    await until('all arrive', async () => (await get(`publishers/${id}`)).delivered === 100)
})

test('“Try one first” at a mirror offers the later messages', async (t) => {
    const { receiver, post, get, visit } = await node()
    await post('topics', { name: 'mirror' })
    const { id } = await post('publishers', { topic: 'mirror', target: `${receiver.url}/mirror`, method: 'PUT', ordering: 'key', dead_statuses: [400], on_poison: 'dead_letter' })
    receiver.answer('/mirror', 400)
    await post('messages', { topic: 'mirror', key: 'a', payload: 1 })
    await until('it is dead', async () => (await get(`publishers/${id}`)).dead === 1)
    receiver.answer('/mirror', 200)
    const page = await visit(t, `publishers/${id}`, { expected: [/status of 409/] })
    await press(page, 'Send 1 dead letter again…')
    await page.getByRole('button', { name: 'Try one first' }).waitFor()
    await post('messages', { topic: 'mirror', key: 'a', payload: 2 })
    await until('the later one arrives', async () => (await get(`publishers/${id}`)).delivered === 1)
    await press(page, 'Try one first')
    await press(page, 'Include the later ones…')
    await press(page, 'Send 2 again')
    await until('both arrive', async () => (await get(`publishers/${id}`)).delivered === 2)
    assert.equal(receiver.got.findLast(({ path }) => path === '/mirror').body, '2')
})

test('a customer’s link is copied, and opens with anything after it', async (t) => {
    const { post, url, visit } = await node()
    await post('topics', { name: 'linked' })
    const page = await visit(t, 'tokens', clipboard)
    await press(page, 'New token…')
    await page.getByLabel('Name', { exact: true }).fill('linked')
    await page.getByLabel('subscribe: a customer').check()
    await page.getByLabel('Topics', { exact: true }).fill('linked')
    await press(page, 'Create token')
    const portal = await open(t, url, `${await copied(page, 'Copy the link')}&utm_source=x`)
    await says(portal, 'No endpoints yet')
    assert.ok(!portal.url().includes('token'))
})

test('the portal’s limit and taken URLs are the customer’s own, and its test has an event type', async (t) => {
    const { receiver, post, visit, customer } = await node()
    const token = await customer('acme', { max_publishers: 2 })
    for (const name of ['crm', 'audit']) await post('publishers', { topic: 'acme', target: `${receiver.url}/${name}` })
    const page = await visit(t, './', { token, expected: [/status of 40[09]/] })
    const create = async (path) => {
        await page.goto('publishers/new')
        await page.getByLabel('URL', { exact: true }).fill(`${receiver.url}/${path}`)
        await page.getByLabel('Event types').fill('order.*')
        await press(page, 'Create endpoint')
    }
    await create('first')
    await page.waitForURL(/publishers\/\d+$/)
    await press(page, 'Test…')
    await press(page, 'Send test')
    await page.locator('.result.good').waitFor()
    await create('first')
    await says(page, 'if none of your endpoints has it, ask the provider of this service')
    await page.getByLabel('URL', { exact: true }).fill(`${receiver.url}/second`)
    await press(page, 'Create endpoint')
    await page.waitForURL(/publishers\/\d+$/)
    await create('third')
    await says(page, 'You have as many endpoints as you may have: delete one first.')
})

test('a customer is offered no cancel of a message that the vendor gets too', async (t) => {
    const { receiver, post, visit, customer } = await node()
    const token = await customer('both')
    await post('publishers', { topic: 'both', target: `${receiver.url}/theirs`, of_customer: 'yes' })
    const { id } = await post('messages', { topic: 'both', payload: 1, schedule_at: inDays(30) })
    const page = await visit(t, `messages/${id}`, { token })
    const cancel = page.getByRole('button', { name: 'Cancel event…' })
    await cancel.waitFor()
    await post('publishers', { topic: 'both', target: `${receiver.url}/vendor` })
    await cancel.waitFor({ state: 'detached' })
    await page.goto('messages')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Discard 1…')
    await says(page.getByRole('dialog'), 'There is nothing to discard')
    await says(page.getByRole('dialog'), /^1 scheduled event will still be sent, because other endpoints get it too\.$/)
})

for (const { status, scheme = 'http', advice, button } of [
    { status: 200, scheme: 'https', advice: 'Your server responds without TLS. Turn on HTTPS there, or begin the URL with http://.' },
    { status: 401, advice: 'Check that your server verifies requests with this endpoint\'s signing secret.', button: 'Try now' },
    { status: 410, advice: 'If you still want events, correct the URL or repair your server, and then resume delivery.', button: 'Resume' },
]) {
    test(`the portal advises a customer whose ${scheme} endpoint returns ${status}`, async (t) => {
        const { cluster, receiver, post, get, visit, customer } = await node()
        const topic = `returns-${status}`
        const token = await customer(topic)
        const target = `${receiver.url}/${topic}`
        receiver.answer(`/${topic}`, status)
        const { id } = await post('publishers', { topic, target: target.replace('http', scheme), of_customer: 'yes', seconds_retry: 3600, retry_max_seconds: 3600 })
        await post('messages', { topic, payload: 1 })
        const page = await visit(t, `publishers/${id}`, { token })
        await says(page.locator('.verdict'), advice)
        assert.doesNotMatch(await page.locator('.verdict > div').first().innerText(), /target|publisher|operator|incoming/i)
        receiver.answer(`/${topic}`, 200)
        if (button === undefined) await cluster.api('PATCH', `/api/publishers/${id}`, { target })
        else await press(page.locator('.verdict'), button)
        await until('it arrives', async () => (await get(`publishers/${id}`)).delivered === 1)
    })
}
