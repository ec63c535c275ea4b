/* The first steps in an empty cluster, and what the first forms ask. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { clipboard, copied, open, press, says, startCluster, unfold } from '../world.mjs'

test('an empty cluster leads to a first publisher, which can start paused and signed', async (t) => {
    const { cluster, receiver } = await startCluster(1)
    const page = await open(t, cluster.nodes[0].url, '', clipboard)
    const labels = () => page.locator('main label:visible').allInnerTexts()
    await press(page, 'New topic', 'link')
    await page.getByLabel('Name').fill('orders')
    assert.deepEqual(await labels(), ['Name', 'Accepts webhooks from'])
    await press(page, 'Create topic')
    await page.waitForURL('**/topics/orders')
    await cluster.api('POST', '/api/bulk_messages', { topic: 'orders', payload: [1, 2] })
    await page.goto('')
    await press(page, 'New publisher', 'link')
    await says(page, /^2 stored messages will be sent/)
    assert.deepEqual(await labels(), ['Topic', 'Sends to', 'Target', 'Only new messages'])

    // Typing previews only: no request goes to that URL.
    await page.getByLabel('Target', { exact: true }).fill(`${receiver.url}/first?token=a`)
    await page.getByText(/looks like a credential/i).waitFor()
    await page.getByLabel('Target', { exact: true }).fill(`${receiver.url}/first`)

    await unfold(page, 'Which messages', 'Authentication', 'Retries')
    await page.getByLabel('Start paused').check()
    await page.getByLabel('Sign requests').check()
    const secret = await copied(page.getByRole('group', { name: 'Signing secret' }), 'Copy')
    await page.getByLabel('Maximum attempts').fill('1,5')
    await press(page, 'Create publisher')
    await page.getByRole('alert').getByText('Write a whole number.').waitFor()
    await page.getByLabel('Maximum attempts').fill('15')
    await press(page, 'Create publisher')
    await page.waitForURL('**/publishers/1')
    const made = await cluster.api('GET', '/api/publishers/1')
    assert.deepEqual([made.state, made.backlog, made.target_is_secret], ['paused', 2, false])
    assert.deepEqual((await cluster.api('POST', '/api/publishers/1/compare', { secret })).changes, [])

    await press(page, 'Settings', 'link')
    await says(page, 'Maximum attempts')
    assert.deepEqual(await page.locator('.settings dt:visible').allInnerTexts(), ['Topic', 'Sends to', 'Target', 'Signing secret', 'Created', 'Maximum attempts'])
})
