/* Keyboard alone: find the publisher that is stuck, try it, and send what it
 * has given up again. Set up a first delivery. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { open, says, settled, startCluster, visit, world } from '../world.mjs'

/** Presses a key until the element with the focus has this name. */
async function reach(page, key, name) {
    const seen = []
    for (let step = 0; step < 60; step++) {
        await page.keyboard.press(key)
        const focused = await page.evaluate(() => {
            const one = document.activeElement
            return (one.getAttribute('aria-label') ?? (one.labels?.[0] ?? one).textContent).replace(/\s+/g, ' ').trim()
        })
        if (name.test(focused)) return
        seen.push(focused.slice(0, 40))
    }
    assert.fail(`${key} never reaches ${name}; it went through: ${seen.join(' | ')}`)
}

test('a stuck publisher is found and helped by keys alone', async (t) => {
    const { cluster, receiver } = await world()
    await cluster.api('POST', '/api/topics', { name: 'keys', origin_host: 'shop.example.com' })
    const { id } = await cluster.api('POST', '/api/publishers', {
        topic: 'keys',
        type: 'http',
        target: `${receiver.url}/keys`,
        active: true,
        seconds_retry: 3600,
    })
    const state = () => cluster.api('GET', `/api/publishers/${id}`)
    // One is refused for good, then the target fails altogether.
    receiver.answer('/keys', 400, 'no such key')
    await cluster.api('PATCH', `/api/publishers/${id}`, { max_attempts: 1 })
    await cluster.api('POST', '/api/messages', { topic: 'keys', payload: 0, attributes: {} })
    await until('a dead letter', async () => (await state()).dead === 1)
    await cluster.api('PATCH', `/api/publishers/${id}`, { max_attempts: 100 })
    receiver.answer('/keys', 503, 'maintenance')
    for (let payload = 1; payload <= 20; payload++) {
        await cluster.api('POST', '/api/messages', { topic: 'keys', payload, attributes: {} })
    }
    await until('an open circuit', async () => (await state()).state === 'circuit_open')

    const page = await visit(t, '', { as: 'operate' })
    await says(page, 'Needs attention')
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter') // Skip to the page.
    await page.keyboard.type('gp')
    await page.getByRole('table', { name: 'Publishers' }).waitFor()
    await page.keyboard.press('j')
    await reach(page, 'ArrowDown', /keys/)
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: /^keys to/ }).waitFor()
    await says(page, 'maintenance')

    receiver.answer('/keys', 200)
    await reach(page, 'Tab', /^Try now$/)
    await page.keyboard.press('Enter')
    await says(page, /1 message has become a dead letter/)
    await reach(page, 'Shift+Tab', /^Send 1 dead letter again…$/)
    await page.keyboard.press('Enter')
    await page.getByRole('dialog', { name: /^Send 1 message again/ }).waitFor()
    await reach(page, 'Tab', /^Send 1 again$/)
    await page.keyboard.press('Enter')
    await says(page, '1 of 1: 1 delivered')
    await reach(page, 'Tab', /^Close$/)
    await page.keyboard.press('Enter')
    await says(page, 'Delivery is working normally')
    assert.equal((await state()).dead, 0)
})

test('letters go to pages and search, unless they are typed', async (t) => {
    const page = await visit(t, '', { as: 'read' })
    await page.locator('h1').waitFor()
    await page.keyboard.press('g')
    await page.keyboard.press('r')
    await page.getByRole('heading', { name: 'Replays' }).waitFor()
    await page.keyboard.press('/')
    await page.keyboard.type('g p')
    assert.equal(await page.getByRole('combobox').inputValue(), 'g p')
    await page.keyboard.press('Escape')
    await page.getByRole('heading', { name: 'Replays' }).click()
    await page.keyboard.press('?')
    await page.getByLabel('Enable single-key shortcuts').uncheck()
    await page.keyboard.press('Escape')
    await page.keyboard.press('g')
    await page.keyboard.press('p')
    await page.keyboard.press('?')
    await page.getByRole('heading', { name: 'Replays' }).waitFor()
    assert.equal(await page.getByRole('dialog').count(), 0)
})

test('a topic, a publisher with credentials and a message are made by keys alone', async (t) => {
    const { cluster, receiver } = await startCluster(1)
    const page = await open(t, cluster.nodes[0].url, '')
    const { keyboard } = page
    const choose = async (name) => {
        await reach(page, 'Tab', name)
        await keyboard.press('Enter')
    }
    const enter = async (name, text) => {
        await reach(page, 'Tab', name)
        await keyboard.type(text)
    }
    const heading = (name) => page.getByRole('heading', { name, level: 1 }).waitFor()
    await says(page, 'Deliver your first message')
    await choose(/^New topic$/)
    await heading('New topic')
    await enter(/^Name$/, 'typed\n')
    await heading('typed')
    await settled(page)
    await choose(/^New publisher$/)
    await heading('New publisher')
    await enter(/^Target$/, `${receiver.url}/typed`)
    await choose(/^Authentication/)
    await reach(page, 'Tab', /^Credentials$/)
    await keyboard.press('ArrowDown')
    await enter(/^Bearer token$/, 'by-hand')
    await choose(/^Create publisher$/)
    await heading(/^typed to/)
    await keyboard.type('go')
    await says(page, 'No messages yet.')
    await choose(/^Publish…$/)
    await heading(/^Publish/)
    await reach(page, 'Tab', /^Payload/)
    await keyboard.press('Control+a')
    await keyboard.type('{"by":"keys"}')
    await choose(/^Publish$/)
    const { body, headers } = await until('it arrives', () => receiver.got[0])
    assert.deepEqual([body, headers.authorization], ['{"by":"keys"}', 'Bearer by-hand'])
})
