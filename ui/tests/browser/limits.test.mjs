/* Limits of topics and of the store: pages say what is near its limit, and what that causes. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { open, press, says, startCluster } from '../world.mjs'

test('a nearly full topic says so, and can be told to drop its oldest messages', async (t) => {
    const { cluster } = await startCluster(1)
    await cluster.api('POST', '/api/topics', { name: 'readings', max_backlog_bytes: 10_000, when_full: 'refuse' })
    await cluster.api('POST', '/api/messages', { topic: 'readings', payload: 'x'.repeat(9500) })
    const page = await open(t, cluster.nodes[0].url, 'topics')
    await says(page, / of 9\.8\sKiB/i)
    await press(page, 'readings', 'link')
    await says(page, /nearly full: messages that do not fit are refused/)
    await says(page, 'removes nothing early')

    await press(page, 'Edit', 'link')
    await page.getByText('More settings').click()
    await page.getByLabel('When the quota is nearly reached').selectOption('drop_oldest')
    await press(page, 'Save')
    await press(page, 'Save and remove')
    await says(page, 'removes the oldest messages, even undelivered ones')
    assert.equal((await cluster.api('GET', '/api/topics/readings')).when_full, 'drop_oldest')
})

test('a topic beyond its quota is called full, and not nearly full', async (t) => {
    const { cluster } = await startCluster(1)
    await cluster.api('POST', '/api/topics', { name: 'readings' })
    await cluster.api('POST', '/api/publishers', { topic: 'readings', target: 'http://127.0.0.1:1/', active: false })
    await cluster.api('POST', '/api/messages', { topic: 'readings', payload: 'x'.repeat(50_000) })
    await cluster.api('PATCH', '/api/topics/readings', { max_backlog_bytes: 10_000, when_full: 'refuse' })
    const page = await open(t, cluster.nodes[0].url, 'topics/readings')
    await says(page, 'This topic is full:')
    await page.goto('./')
    await says(page.locator('[data-kind^=topic_]'), /is full/)
    assert.doesNotMatch(await page.locator('main').textContent(), /nearly full/)
})

test('a quota that shuts its topic is saved only after a yes', async (t) => {
    const { cluster } = await startCluster(1)
    await cluster.api('POST', '/api/topics', { name: 'readings' })
    await cluster.api('POST', '/api/messages', { topic: 'readings', payload: 'x'.repeat(5000) })
    const page = await open(t, cluster.nodes[0].url, 'topics/readings/edit?field=max_backlog_bytes')
    await page.locator('[data-option=max_backlog_bytes]').fill('100')
    await press(page, 'Save')
    const dialog = page.getByRole('dialog', { name: 'Refuse new messages?' })
    await says(dialog, /With a quota of 100\sB, it refuses new messages/)
    assert.equal((await cluster.api('GET', '/api/topics/readings')).max_backlog_bytes, null)
    await press(dialog, 'Save and refuse')
    await says(page, 'Raise its quota, or add a publisher.')
})

test('a replay says that it waits for space, and what it has missed', async (t) => {
    const { cluster } = await startCluster(1, ['--max-store-bytes=16MiB', '--retention-min=1s'])
    const filter = { attributes: { kind: 'none' } }
    for (const name of ['orders', 'ballast']) await cluster.api('POST', '/api/topics', { name })
    await cluster.api('POST', '/api/publishers', { topic: 'orders', target: 'http://127.0.0.1:1/', filter })
    await cluster.api('POST', '/api/bulk_messages', { topic: 'orders', payload: [1, 2, 3] })
    await cluster.api('PATCH', '/api/topics/orders', { when_full: 'refuse' })
    let topic = 'ballast'
    await until('the store is full', async () => {
        if ((await cluster.api('GET', '/api/troubles')).data.some((one) => one.kind === 'disk_full')) return true
        // The largest topic is refused first, so further ones take the rest.
        await cluster.api('POST', '/api/messages', { topic, payload: 'x'.repeat(900_000) }).catch(() => cluster.api('POST', '/api/topics', { name: (topic += '-more') }).catch(() => {}))
        return false
    })
    await cluster.api('POST', '/api/publishers/1/replay', { state: 'filtered' })
    const page = await open(t, cluster.nodes[0].url, 'replays', { expected: [/503.*readyz/] })
    await says(page, 'Waiting for space in the store.')
    await cluster.api('PATCH', '/api/topics/orders', { when_full: 'forget_settled' })
    await says(page, 'Missed up to 3 messages')
})

test('the cluster page shows the store against its limit', async (t) => {
    const { cluster } = await startCluster(1, ['--max-store-bytes=16MiB'])
    await cluster.api('POST', '/api/topics', { name: 'orders' })
    await cluster.api('POST', '/api/bulk_messages', { topic: 'orders', payload: Array(4).fill('x'.repeat(850_000)) })
    const page = await open(t, cluster.nodes[0].url, 'cluster')
    await says(page, /The store uses 3\.\d+\sMiB of its limit of 16\sMiB/)
    const share = await page.getByLabel("Use of the store's limit").evaluate((meter) => meter.value / meter.max)
    assert.ok(share > 0.2 && share < 0.25)
})

test('the cluster page shows the key for stored secrets', async (t) => {
    const key = `${import.meta.dirname}/../../../tests/blackbox/harness/secrets.key`
    const { cluster } = await startCluster(1, [`--secrets-key-file=${key}`])
    const page = await open(t, cluster.nodes[0].url, 'cluster')
    await says(page, /Id of the key\s*a27a3497a67f2b07\s*Still to convert\s*0\srecords/)
    await press(page, 'Add a node…')
    await says(page, /postoffice serve .* --secrets-key-file KEY /)
})

test('the cluster page shows what compression saves, and a topic says how it counts', async (t) => {
    const { cluster } = await startCluster(1, ['--max-store-bytes=16MiB', '--compress'])
    await cluster.api('POST', '/api/topics', { name: 'orders' })
    // A store that is this full compresses at once.
    for (let i = 0; i < 13; i++) await cluster.api('POST', '/api/messages', { topic: 'orders', payload: 'x'.repeat(950_000) })
    await says(await open(t, cluster.nodes[0].url, 'cluster'), /Compression saves [\d.]+\sMiB\. It has \d+\smessages? left/)
    await says(await open(t, cluster.nodes[0].url, 'topics/orders'), 'Uncompressed size')
})
