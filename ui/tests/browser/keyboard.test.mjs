/* Keyboard alone: find the publisher that is stuck, try it, and send what it
 * has given up again. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { says, visit, world } from '../world.mjs'

/** Presses a key until the element with the focus has this name. */
async function reach(page, key, name) {
    const seen = []
    for (let step = 0; step < 60; step++) {
        await page.keyboard.press(key)
        const focused = await page.evaluate(() => {
            const one = document.activeElement
            return (one.getAttribute('aria-label') ?? one.textContent).replace(/\s+/g, ' ').trim()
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
