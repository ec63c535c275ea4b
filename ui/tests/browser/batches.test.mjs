/* The option `batch` in the form, and on a publisher's page. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { press, says, unfold, visit, world } from '../world.mjs'

test('a publisher gets batches, and the form names an option that does not go with them', async (t) => {
    const { cluster, receiver } = await world()
    await cluster.api('POST', '/api/topics', { name: 'batched' })
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'batched', target: `${receiver.url}/batched`, guarantee: 'at_most_once' })
    const page = await visit(t, `publishers/${id}`, { as: 'operate', expected: [/status of 400/] })
    await press(page, 'Edit', 'link')
    await unfold(page, 'Order and speed')
    assert.equal(await page.getByLabel('Messages per request').count(), 0)
    await page.getByLabel('Batches').selectOption('lines')
    await page.getByLabel('Messages per request').fill('500')
    await press(page, 'Save')
    await says(page, 'cannot be “Hold it as ambiguous until a person decides” with batch')

    await page.getByLabel('When it is not known whether a message arrived').selectOption('at_least_once')
    await press(page, 'Save')
    await says(page, 'up to 500 messages per request, as JSON lines')
    await page.goto('about:blank')
    await cluster.api('DELETE', '/api/topics/batched?force=true')
})
