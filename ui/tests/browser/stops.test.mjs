/* A discard takes what its search lists, says what it cannot stop, and can be undone at once. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { once, open, press, says, startCluster } from '../world.mjs'

const node = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const post = (path, body = {}) => cluster.api('POST', `/api/${path}`, body)
    const get = (path) => cluster.api('GET', `/api/${path}`)
    const publisher = async (topic, path, more = {}) => (await post('publishers', { topic, target: `${receiver.url}/${path}`, ...more })).id
    return { receiver, post, get, publisher, visit: (t, address, options) => open(t, cluster.nodes[0].url, address, options) }
})

async function discardAllThatMatch(page) {
    await page.getByLabel('Choose all of this page').check()
    await press(page.locator('.chosen > span').first(), 'Discard…')
    return page.getByRole('dialog')
}

for (const { others, notice, taken } of [
    { others: 0, notice: '2 of them are scheduled, and will be cancelled.', taken: 5 },
    { others: 1, notice: '2 scheduled messages will still be sent', taken: 3 },
]) {
    test(`a discard of all that match meets scheduled messages, beside ${others} other publishers`, async (t) => {
        const { post, get, publisher, visit } = await node()
        const topic = `mixed-${others}`
        await post('topics', { name: topic })
        for (let i = 0; i <= others; i++) await publisher(topic, `${topic}/${i}`, { active: false })
        await post('bulk_messages', { topic, payload: [1, 2, 3] })
        await post('bulk_messages', { topic, payload: [4, 5], schedule_at: '2099-01-01T00:00:00Z' })
        const dialog = await discardAllThatMatch(await visit(t, `messages?topic=${topic}`))
        await says(dialog, notice)
        await press(dialog, `Discard ${taken}`)
        await says(dialog, `${taken} of ${taken}`)
        if (others > 0) await says(dialog, notice)
        assert.equal((await get(`topics/${topic}`)).scheduled, 5 - taken)
    })
}

test('a request in flight is named by a discard and an erasure, and its discard is undone', async (t) => {
    const { receiver, post, get, publisher, visit } = await node()
    const { promise, resolve } = Promise.withResolvers()
    t.after(resolve)
    receiver.answer('/hanging', 500, '', { after: promise })
    await post('topics', { name: 'hanging' })
    const id = await publisher('hanging', 'hanging', { seconds_timeout: 600, seconds_retry: 1 })
    const message = (await post('messages', { topic: 'hanging', payload: 1 })).id
    await until('it is being sent', () => receiver.got.some((one) => one.path === '/hanging'))
    const page = await visit(t, 'messages?topic=hanging')
    const dialog = await discardAllThatMatch(page)
    await says(dialog, '1 delivery is in flight.')
    await press(dialog, 'Discard 1')
    await says(dialog, '1 of 1')
    await says(dialog, 'It may still succeed, but is not retried.')
    await page.goto(`messages/${message}`)
    await says(page, 'in a discard of many messages. A request to')
    await press(page, 'Erase…')
    await says(dialog, 'Erasing discards 1 undelivered message, even a deletion that a target still needs. 1 delivery is in flight.')
    await press(dialog, 'Cancel')
    await press(page, 'Undo discard')
    await says(page, 'which has not responded yet')
    receiver.answer('/hanging', 200)
    resolve()
    await until('it arrives', async () => (await get(`publishers/${id}`)).delivered === 1)
})

test('a ticked message that is in flight to one target is still discarded for the others', async (t) => {
    const { receiver, post, get, publisher, visit } = await node()
    const { promise, resolve } = Promise.withResolvers()
    t.after(resolve)
    receiver.answer('/both/hanging', 500, '', { after: promise })
    await post('topics', { name: 'both' })
    await publisher('both', 'both/hanging', { seconds_timeout: 600 })
    const paused = await publisher('both', 'both/paused', { active: false })
    await post('messages', { topic: 'both', payload: 1 })
    await until('it is being sent', () => receiver.got.some((one) => one.path === '/both/hanging'))
    const page = await visit(t, 'messages?topic=both', { expected: [/status of 409/] })
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Discard 1…')
    await press(page.getByRole('dialog'), 'Discard 1')
    await says(page, 'The message is being sent, and may still arrive.')
    assert.equal((await get(`publishers/${paused}`)).backlog, 0)
})

test('a replay names the other one that holds its messages', async (t) => {
    const { post, get, publisher, visit } = await node()
    await post('topics', { name: 'twice' })
    const id = await publisher('twice', 'twice')
    const { result } = await post('bulk_messages', { topic: 'twice', payload: [1, 2, 3] })
    await until('they arrive', async () => (await get(`publishers/${id}`)).delivered === 3)
    await post(`publishers/${id}/pause`)
    const first = await post(`publishers/${id}/replay`, { to: result[1] })
    await until('two are queued', async () => (await get(`replays/${first.id}`)).matched === 2)
    const page = await visit(t, 'messages?topic=twice')
    await page.getByLabel('Choose all of this page').check()
    await press(page.locator('.chosen > span').first(), 'Send again…')
    await says(page.getByRole('dialog'), `This replay skips 2 messages that replay ${first.id} has queued.`)
})
