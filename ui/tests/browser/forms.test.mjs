/* The forms of targets that need more than a URL. Each test ends with a delivery that proves what was typed. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createServer } from 'node:https'
import test from 'node:test'
import { Cluster, Receiver, until } from '../cluster.mjs'
import { atEnd, once, open, press, says, startCluster, unfold } from '../world.mjs'

/** One node, whose Pub/Sub is the receiver. */
const site = once(async () => {
    const receiver = await new Receiver().start()
    atEnd(() => receiver.stop())
    const cluster = new Cluster(1, ['--pubsub-project=shop'])
    cluster.environment = { ...cluster.environment, PUBSUB_EMULATOR_HOST: `127.0.0.1:${receiver.port}` }
    atEnd(() => cluster.stop())
    await cluster.start()
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'admin', role: 'admin' })).token
    return { cluster, receiver }
})

/** Opens the form of a new publisher, for a new topic that has one message. */
async function begin(t, topic, token) {
    const { cluster, receiver } = await site()
    await cluster.api('POST', '/api/topics', { name: topic })
    await cluster.api('POST', '/api/messages', { topic, payload: { of: topic } })
    const page = await open(t, cluster.nodes[0].url, `publishers/new?topic=${topic}`, { token: token ?? cluster.token, expected: [/status of 4\d\d/, /net::ERR/] })
    const arrival = (path) => until(`a request to ${path}`, () => receiver.got.findLast((one) => one.path === path))
    return { cluster, receiver, page, arrival, field: (label) => page.getByLabel(label, { exact: true }) }
}

async function create(page, button = 'Create publisher') {
    await press(page, button)
    await page.waitForURL(/publishers\/\d+$/)
    return /\d+$/.exec(page.url())[0]
}

async function save(page) {
    await press(page, 'Save')
    await page.waitForURL(/publishers\/\d+$/)
}

test('Pub/Sub', async (t) => {
    const { receiver, page, field, arrival } = await begin(t, 'google')
    const path = '/v1/projects/shop/topics/events:publish'
    receiver.answer(path, 200, '{"messageIds":["1"]}')
    await field('Sends to').selectOption('pubsub')
    await field('Target').fill('no such name')
    await press(page, 'Create publisher')
    await page.locator('[data-option=target][aria-invalid=true]').waitFor()
    await field('Target').fill('events')
    const id = await create(page)
    const [message] = JSON.parse((await arrival(path)).body).messages
    assert.deepEqual(JSON.parse(Buffer.from(message.data, 'base64')), { of: 'google' })
    await page.goto(`publishers/${id}/edit`)
    await field('Description').fill('for the warehouse')
    await save(page)
})

test('OAuth', async (t) => {
    const { cluster, receiver, page, field, arrival } = await begin(t, 'oauth')
    receiver.answer('/token', 200, '{"access_token":"granted","token_type":"Bearer","expires_in":600}', { headers: { 'content-type': 'application/json' } })
    await field('Target').fill(`${receiver.url}/guarded`)
    await unfold(page, 'Authentication')
    await field('Credentials').selectOption('OAuth 2.0 client')
    await field('OAuth: token URL').fill(`${receiver.url}/token`)
    await field('OAuth: client id').fill('shop')
    await press(page, 'Create publisher')
    await page.locator('[data-option^=oauth][aria-invalid=true]').first().waitFor()
    assert.doesNotMatch(await page.locator('main').innerText(), /oauth_/)
    await field('OAuth: client secret').fill('hush-hush')
    await field('OAuth: scope').fill('orders')
    await field('OAuth: where to send the client id and secret').selectOption('in the body')
    const id = await create(page)
    assert.equal((await arrival('/guarded')).headers.authorization, 'Bearer granted')
    const asked = new URL(`?${(await arrival('/token')).body}`, receiver.url).searchParams
    assert.deepEqual(['client_id', 'client_secret', 'scope'].map((name) => asked.get(name)), ['shop', 'hush-hush', 'orders'])

    // Other credentials replace all of it.
    await page.goto(`publishers/${id}/edit`)
    await unfold(page, 'Authentication')
    assert.equal(await field('OAuth: client secret').inputValue(), '***')
    await field('Credentials').selectOption('Bearer token')
    await field('Bearer token').fill('fixed')
    assert.doesNotMatch(await page.locator('.changes').innerText(), /client_secret|fixed/)
    await save(page)
    await cluster.api('POST', '/api/messages', { topic: 'oauth', payload: 2 })
    await until('the new token', async () => (await arrival('/guarded')).headers.authorization === 'Bearer fixed')
})

function selfSigned(name) {
    const names = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1']
    const pem = execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...names, '-keyout', '-'], { stdio: 'pipe' })
    const [key, cert] = pem.toString().split(/(?=-----BEGIN CERTIFICATE)/)
    return { key, cert }
}

test('mutual TLS', async (t) => {
    const { cluster, page, field } = await begin(t, 'mutual')
    const [own, client, renewed] = ['bank', 'shop', 'renewed'].map(selfSigned)
    const callers = []
    const server = createServer({ ...own, requestCert: true, ca: [client.cert, renewed.cert] }, (request, response) => {
        callers.push(request.socket.getPeerCertificate().subject.CN)
        response.writeHead(200, { connection: 'close' }).end()
    })
    await new Promise((done) => server.listen(0, '127.0.0.1', done))
    t.after(() => server.close())
    await field('Target').fill(`https://127.0.0.1:${server.address().port}/`)
    await unfold(page, 'Authentication')
    await field('Trusted certificate').fill(own.cert)
    await field('Mutual TLS').selectOption('With a client certificate')
    await field('Client certificate').fill(client.cert)
    await field('Key of the client certificate').fill(own.key)
    await press(page, 'Create publisher')
    await page.locator('[data-option^=client_][aria-invalid=true]').first().waitFor()
    await field('Key of the client certificate').fill(client.key)
    const id = await create(page)
    await until('the first certificate', () => callers.includes('shop'))

    await page.goto(`publishers/${id}/edit`)
    await unfold(page, 'Authentication')
    assert.match(await field('Client certificate').inputValue(), /shop, valid until/)
    await field('Client certificate').fill(renewed.cert)
    await field('Key of the client certificate').fill(renewed.key)
    assert.doesNotMatch(await page.locator('.changes').innerText(), /PRIVATE|[{}]/)
    await save(page)
    await cluster.api('POST', '/api/messages', { topic: 'mutual', payload: 2 })
    await until('the renewed certificate', () => callers.includes('renewed'))

    await page.goto(`publishers/${id}/edit`)
    await unfold(page, 'Authentication')
    await field('Mutual TLS').selectOption('None')
    await save(page)
    const { client_certificate, client_key } = await cluster.api('GET', `/api/publishers/${id}`)
    assert.deepEqual([client_certificate, client_key], [null, null])
})

test('a link', async (t) => {
    const { cluster: centre } = await startCluster(1)
    centre.token = (await centre.api('POST', '/api/tokens', { name: 'admin', role: 'admin' })).token
    await centre.api('POST', '/api/topics', { name: 'sales' })
    const { token } = await centre.api('POST', '/api/tokens', { name: 'store-1', role: 'publish', topics: ['sales'] })
    const { page, field } = await begin(t, 'linked')
    await field('Sends to').selectOption('postoffice')
    await field('Target').fill(centre.nodes[0].url)
    await field('Bearer token').fill(token)
    await press(page, 'Create publisher')
    await page.locator('[data-option=target][aria-invalid=true]').waitFor()
    await field('Target').fill(`${centre.nodes[0].url}/api/topics/sales`)
    const id = await create(page)
    await until('the centre has it', async () => (await centre.api('GET', '/api/topics/sales')).messages === 1)
    assert.deepEqual((await centre.api('GET', '/api/links')).data.map((link) => link.site), ['store-1'])
    await page.goto(`publishers/${id}/edit`)
    await field('Description').fill('to the centre')
    await save(page)
})

test('a customer’s URL without a scheme gets https', async (t) => {
    const { cluster } = await site()
    const { token } = await cluster.api('POST', '/api/tokens', { name: 'acme', role: 'subscribe', topics: ['acme'] })
    const { receiver, page, field } = await begin(t, 'acme', token)
    await field('URL').fill(`127.0.0.1:${receiver.port}/acme`)
    const id = await create(page, 'Create endpoint')
    assert.equal((await cluster.api('GET', `/api/publishers/${id}`)).target, `https://127.0.0.1:${receiver.port}/acme`)
})

test('a save whose response was lost is nobody else’s change', async (t) => {
    const { cluster, receiver, page, field } = await begin(t, 'lost')
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'lost', target: `${receiver.url}/lost`, name: 'lost', description: 'old' })
    await page.goto(`publishers/${id}/edit`)
    await field('Name').fill('found')
    await field('Description').fill('new')
    await page.route(`**/api/publishers/${id}`, async (route) => {
        if (route.request().method() !== 'PATCH') return route.fallback()
        await route.fetch()
        await route.abort()
    })
    await press(page, 'Save')
    await says(page, 'It is not known whether this was done')
    await page.unrouteAll({ behavior: 'ignoreErrors' })
    await field('Description').fill('old')
    await save(page)
    const { name, description } = await cluster.api('GET', `/api/publishers/${id}`)
    assert.deepEqual([name, description], ['found', 'old'])
})
