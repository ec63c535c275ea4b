/* A form asks before a setting removes messages. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { once, open, press, says, startCluster } from '../world.mjs'

const node = once(() => startCluster(1))

for (const { option, status, count, words } of [
    { option: 'max_backlog_bytes', status: 200, count: 'messages', words: /in 3 messages\. To fit a quota of 1\sB/ },
    { option: 'dead_letter_seconds', status: 422, count: 'dead', words: /3 dead letters\. Dead letters are discarded after 1\ss/ },
]) {
    test(`${option} without its unit removes messages only after a yes`, async (t) => {
        const { cluster, receiver } = await node()
        receiver.answer(`/${option}`, status)
        await cluster.api('POST', '/api/topics', { name: option })
        const { id } = await cluster.api('POST', '/api/publishers', { topic: option, target: `${receiver.url}/${option}`, max_attempts: 1 })
        for (const payload of [1, 2, 3]) await cluster.api('POST', '/api/messages', { topic: option, payload })
        await until('nothing waits', async () => (await cluster.api('GET', `/api/publishers/${id}`)).backlog === 0)
        const address = count === 'dead' ? `publishers/${id}` : `topics/${option}`
        const stored = () => cluster.api('GET', `/api/${address}`)
        const page = await open(t, cluster.nodes[0].url, `${address}/edit?field=${option}`)
        const field = page.locator(`[data-option=${option}]`)
        const dialog = page.getByRole('dialog')
        await field.fill('1')
        // A second Enter is no yes.
        for (const refuse of [() => press(dialog, 'Cancel'), () => page.keyboard.press('Enter')]) {
            await field.press('Enter')
            await says(dialog, words)
            await refuse()
            await dialog.waitFor({ state: 'hidden' })
            const kept = await stored()
            assert.deepEqual([kept[option], kept[count], await field.inputValue()], [null, 3, '1'])
        }
        await press(page, 'Save')
        await press(dialog, 'Save and remove')
        await page.waitForURL(`**/${address}`)
        await until('they are removed', async () => (await stored())[count] === 0)
    })
}

test('collapse_seconds skips a backlog only after a yes, and a skipped message names its successor', async (t) => {
    const { cluster, receiver } = await node()
    await cluster.api('POST', '/api/topics', { name: 'prices' })
    const { id } = await cluster.api('POST', '/api/publishers', { topic: 'prices', target: `${receiver.url}/prices`, ordering: 'key', active: false })
    const publish = async (payload) => (await cluster.api('POST', '/api/messages', { topic: 'prices', key: 'tea', payload })).id
    const [first, , last] = [await publish(1), await publish(2), await publish(3)]
    const page = await open(t, cluster.nodes[0].url, `publishers/${id}/edit?field=collapse_seconds`)
    await page.locator('[data-option=collapse_seconds]').fill('1')
    await press(page, 'Save')
    await says(page.getByRole('dialog'), /Of the 3 waiting messages, only the latest/)
    await press(page.getByRole('dialog', { name: 'Skip waiting messages?' }), 'Save and skip')
    await says(page, /only the latest of each key, every 1\ss/)
    await cluster.api('POST', `/api/publishers/${id}/resume`, {})
    await until('two are skipped', async () => (await cluster.api('GET', `/api/publishers/${id}`)).filtered === 2)
    await page.goto(page.url().replace(`publishers/${id}`, `messages/${first}`))
    await says(page, `The message was skipped, because message ${last} is a later one`)
    await press(page, `Show message ${last}`, 'link')
    await page.waitForURL(`**/messages/${last}`)
})

test('the line for pages without script is hidden while the script loads', async (t) => {
    const { cluster } = await node()
    const page = await open(t, cluster.nodes[0].url, 'topics')
    const session = await page.context().newCDPSession(page)
    await session.send('Emulation.setScriptExecutionDisabled', { value: true })
    await page.reload()
    const visibilities = await page.locator('#health').evaluate((line) => {
        line.parentNode.append(line) // Begins its animation again, however slow this machine is.
        const first = window.getComputedStyle(line).visibility
        for (const animation of line.getAnimations()) animation.finish()
        return [first, window.getComputedStyle(line).visibility]
    })
    assert.deepEqual(visibilities, ['hidden', 'visible'])
})
