/* What is there beside messages: topics, nodes, tokens, who did what, the API. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { open, press, says, startCluster, visit, world } from '../world.mjs'

test('a topic is made, changed, and deleted by its name', async (t) => {
    const { cluster } = await world()
    const page = await visit(t, 'topics', { as: 'operate', expected: [/status of 4\d\d/] })
    await press(page, 'New topic', 'link')
    await page.getByLabel('Name').fill('two words')
    await press(page, 'Create topic')
    await page.getByRole('alert').first().waitFor()
    await page.getByLabel('Name').fill('parcels')
    await press(page, 'Create topic')
    await page.getByRole('heading', { name: 'parcels' }).waitFor()

    await press(page, 'Edit', 'link')
    await page.getByText('More settings').click()
    await page.getByLabel('Indexed fields').fill('/customer/id\n/order')
    await press(page, 'Save')
    await page.waitForURL(({ pathname }) => !pathname.endsWith('/edit'))
    await says(page, '/customer/id /order')

    await press(page, 'Delete…')
    const remove = page.getByRole('button', { name: 'Delete', exact: true })
    assert.ok(await remove.isDisabled())
    await page.getByLabel(/Type parcels/).fill('parcels')
    await remove.click()
    await page.getByRole('heading', { name: 'Topics' }).waitFor()
    await assert.rejects(cluster.api('GET', '/api/topics/parcels'), /404/)
})

test('leadership is handed over', async (t) => {
    const { cluster } = await world()
    const leader = (await cluster.leader()) + 1
    const next = (leader % 3) + 1
    const page = await visit(t, 'cluster', { as: 'operate', expected: [/status of 503/] })
    await says(page, new RegExp(`Node ${leader} has been the leader.*All 3 nodes are up.*if one node fails`))
    await press(page, 'Transfer leadership…')
    await page.getByRole('radio', { name: `Node ${next}` }).check()
    await press(page, `Transfer to node ${next}`)
    await says(page, new RegExp(`Node ${next} has been the leader`))
})

test('a node joins, is removed, and is taken in again', async (t) => {
    const { cluster } = await startCluster(1)
    const page = await open(t, cluster.nodes[0].url, 'cluster')
    await says(page, /It is the only node/)
    await press(page, 'Add a node…')
    await says(page, /postoffice serve --node-id 2 .* --join http/)
    await press(page, 'Cancel')
    await cluster.join()
    const second = page.getByRole('row', { name: /Node 2/ })
    await second.getByText('Follower').waitFor()
    await says(page, /All 2 nodes are up/)

    await press(page, 'Remove node 2')
    await says(page, /Node 1 remains in the cluster. If that node fails/)
    const remove = page.getByRole('dialog').getByRole('button', { name: 'Remove node 2' })
    await page.getByLabel(/Type 2 to confirm/).fill('1')
    assert.ok(await remove.isDisabled())
    await page.getByLabel(/Type 2 to confirm/).fill('2')
    await page.keyboard.press('Enter')
    await second.waitFor({ state: 'detached' })
    // Until it knows that it was removed, it is refused.
    await until('node 2 is in no cluster', async () => {
        const seen = await cluster.api('GET', '/api/cluster', undefined, 1)
        return seen.leader === null && seen.members.length === 1
    })

    await press(page, 'Add a node…')
    await page.getByLabel('Address').fill(cluster.nodes[1].raft)
    await page.getByLabel('Node id').fill('2')
    await press(page, 'Add node')
    await second.getByText('Follower').waitFor()
})

test('what a node does is said of each', async (t) => {
    const { cluster } = await world()
    const told = { data: await cluster.api('GET', '/api/cluster') }
    const [first, second, third] = told.data.members
    const progress = { bytes: 1.2e9, of: 4e9, bytes_per_second: 4e7 }
    told.data.members = [
        { ...first, id: 1, state: 'leader' },
        { ...second, id: 2, state: 'quarantined', state_reason: 'it lacks entries' },
        { ...third, id: 3, state: 'fetching', role: 'learner', progress },
    ]
    const page = await visit(t, 'topics')
    await page.route('**/api/cluster*', (route) => route.fulfill({ json: told }))
    await press(page, 'Cluster', 'link')
    await page.getByRole('row', { name: /Quarantined.*it lacks entries/ }).waitFor()
    await page.getByRole('row', { name: /Copying data.*1\.1 of about 3\.7 GiB, 38\.1 MiB a second, 1 min 10 s more/ }).waitFor()
    assert.equal(await page.getByRole('progressbar', { name: 'Copy for node 3' }).getAttribute('value'), '1200000000')
})

test('a backup is downloaded by an admin', async (t) => {
    const page = await visit(t, 'cluster')
    await press(page, 'Download a backup…')
    await says(page, /Keep the backup secret/)
    const download = page.waitForEvent('download')
    await press(page, 'Download')
    assert.match((await download).suggestedFilename(), /^postoffice-.*backup$/)
    assert.equal(await (await download).failure(), null)
    const other = await visit(t, 'cluster', { as: 'operate' })
    await other.getByRole('button', { name: 'Transfer leadership…' }).waitFor()
    assert.equal(await other.getByRole('button', { name: /backup|Add|Remove/ }).count(), 0)
})

test('a token is made, shown once, and revoked', async (t) => {
    const { cluster } = await world()
    const page = await visit(t, 'tokens')
    await press(page, 'New token…')
    const form = page.getByRole('dialog')
    await form.getByLabel('Name').fill('checkout')
    await form.getByLabel('Topics', { exact: true }).fill('payments orders')
    await press(page, 'Create token')
    const token = await page.getByRole('dialog', { name: 'The token of checkout' }).locator('pre').innerText()
    const session = await fetch(`${cluster.nodes[1].url}/api/session`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ token }),
    })
    const { name, role, topics } = await session.json()
    assert.deepEqual([name, role, topics], ['checkout', 'publish', ['payments', 'orders']])
    await press(page, 'I have saved it')
    await press(page, 'Revoke checkout')
    await press(page, 'Revoke')
    await page.getByRole('row', { name: /checkout/ }).waitFor({ state: 'detached' })
})

test('the audit shows what differs', async (t) => {
    const { cluster, made } = await world()
    await cluster.api('PATCH', `/api/publishers/${made.books.id}`, { max_attempts: 7 })
    const page = await visit(t, `audit?subject=publisher/${made.books.id}`)
    await press(page, 'Maximum attempts')
    await page.getByRole('row', { name: 'Maximum attempts 100 7', exact: true }).waitFor()
    await page.getByLabel('Who').fill('nobody')
    await says(page, 'No recorded change matches.')
})

test('the audit’s list is always the one that its fields ask for', async (t) => {
    const page = await visit(t, 'audit?action=token', { expected: [/status of 400/] })
    const rows = (text) => page.getByRole('row', { name: text }).first().waitFor()
    await rows('token.create')
    // Like the field's ✕, this sends no event "change".
    await page.getByLabel('Action').press('Escape')
    await page.waitForURL((url) => url.search === '')
    await page.getByLabel('Subject').pressSequentially('PAYM')
    await rows(/publisher\.create publisher\/1 \(.*, topic payments\)/)
    await page.getByLabel('Action').fill('burn')
    await says(page, /topic\.create topic\.change/)
})

test('a token is found by its topic, and a mistyped topic is pointed out', async (t) => {
    const { cluster } = await world()
    const page = await visit(t, 'tokens')
    await press(page, 'New token…')
    await page.getByLabel('Name').fill('typo')
    await page.getByLabel('subscribe: a customer').check()
    await page.getByLabel('Topics', { exact: true }).fill('paymnets')
    await press(page, 'Create token')
    const dialog = page.getByRole('dialog', { name: 'The token of typo' })
    await says(dialog, 'paymnets, which does not exist')
    const token = await dialog.locator('pre').innerText()
    await press(page, 'I have saved it')
    await page.getByLabel('Find tokens').fill('PAYMNE')
    await page.getByRole('button', { name: 'Revoke admin' }).waitFor({ state: 'detached' })
    await page.getByRole('button', { name: 'Revoke typo' }).waitFor()
    await says(await open(t, cluster.nodes[0].url, '', { token }), 'Ask the provider of this service.')
})

test('while nodes fail, no dialog promises what cannot be done, and the others are links', async (t) => {
    const { cluster } = await startCluster(3, ['--election-timeout-ms=1000'])
    const leader = await cluster.leader()
    const [first, second] = [0, 1, 2].filter((index) => index !== leader)
    const page = await open(t, cluster.nodes[leader].url, 'cluster', { expected: [/status of 503/, /net::ERR/] })
    await press(page, 'Transfer leadership…')
    await page.getByRole('radio', { name: `Node ${first + 1}` }).check()
    await cluster.kill(first)
    await says(page, `Node ${first + 1} cannot take over now.`)
    assert.ok(await page.getByRole('button', { name: 'Transfer', exact: true }).isDisabled())
    await press(page, 'Cancel')

    await cluster.kill(second)
    await says(page, /no leader/)
    await press(page, 'Download a backup…')
    await press(page, 'Download')
    await says(page.getByRole('dialog'), 'This node knows no leader')
    await press(page, 'Cancel')

    await cluster.kill(leader)
    assert.equal(await page.getByRole('link', { name: `node ${second + 1}`, exact: true }).getAttribute('href'), `${cluster.nodes[second].url}/cluster`)
})

test('the API is described, with requests that work here', async (t) => {
    const { cluster } = await world()
    const page = await visit(t, 'reference', { as: 'read' })
    await page.getByLabel('Filter routes').fill('get /api/cluster')
    await page.waitForURL(/reference\?q=/)
    await page.getByText('/api/cluster').first().click()
    await says(page, /Needs the role read/)
    await says(page, `${cluster.nodes[0].url}/api/cluster`)
})
