/* Limits of topics: a topic near its limit says so, and its form changes what it does there. */
import assert from 'node:assert/strict'
import test from 'node:test'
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
    await says(page, 'removes the oldest messages, even undelivered ones')
    assert.equal((await cluster.api('GET', '/api/topics/readings')).when_full, 'drop_oldest')
})
