/* Text stays text: whatever people and programs write is shown as it is. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { once, open, press, says, settled, visit, world } from '../world.mjs'

const markup = '<img src=x onerror=alert(1)>'
const rightToLeft = 'שלום ‮evil‬ مرحبا'
const digits = '12345678901234567890'
const long = 'n'.repeat(255)

/** Fills a topic, a publisher and a message with all of it. */
const strange = once(async () => {
    const { cluster, receiver } = await world()
    await cluster.api('POST', '/api/topics', {
        name: long,
        origin_host: 'shop.example.com',
        indexed_fields: [`/${markup}`],
    })
    const publisher = await cluster.api('POST', '/api/publishers', {
        topic: long,
        type: 'http',
        target: `${receiver.url}/${encodeURIComponent(markup)}?${'q'.repeat(1500)}`,
        active: true,
        description: `${markup} ${rightToLeft} ${digits}`,
        // The node masks a header's value in answers, so it is not the one that the target repeats.
        headers: { 'x-strange': '<b>bold</b>' },
        max_attempts: 1,
    })
    receiver.answers.set(`/${encodeURIComponent(markup)}`, () => ({
        status: 400,
        text: `<script>alert(1)</script>${markup}${rightToLeft}`,
        headers: { 'content-type': 'text/html' },
    }))
    const payload = `{"${markup}":"${markup}","order":${digits},"name":"${rightToLeft}"}`
    const key = `${markup}${rightToLeft}`
    const attributes = { [markup]: markup, name: rightToLeft }
    const { id } = await cluster.api(
        'POST',
        '/api/messages',
        `{"topic":"${long}","key":${JSON.stringify(key)},"attributes":${JSON.stringify(attributes)},"payload":${payload}}`,
    )
    return { publisher, id, payload }
})

test('strange texts are shown as they are, on every page', async (t) => {
    const { publisher, id } = await strange()
    const { cluster } = await world()
    const page = await visit(t, `messages/${id}`)
    await says(page, `<script>alert(1)</script>${markup}`)
    await says(page, digits)
    await says(page, rightToLeft)
    await press(page, 'As published')
    await says(page, `"order":${digits},`)

    await page.goto(`publishers/${publisher.id}`)
    await press(page, 'Pause…')
    await page.getByLabel('Reason').fill(`${markup} ${rightToLeft}`)
    await press(page, 'Pause')
    await says(page, `“${markup} ${rightToLeft}”`)
    await cluster.api('POST', '/api/messages', { topic: long, payload: 1, attributes: {} })

    const wide = []
    for (const address of [
        '',
        'publishers',
        `publishers/${publisher.id}`,
        `publishers/${publisher.id}/messages`,
        `publishers/${publisher.id}/settings`,
        `publishers/${publisher.id}/changes`,
        `publishers/${publisher.id}/edit`,
        `publishers/${publisher.id}/replay`,
        'topics',
        `topics/${long}`,
        `topics/${long}/edit`,
        `messages?topic=${long}`,
        `messages?q=${encodeURIComponent(markup)}&topic=${long}`,
        `messages/${id}`,
        'dead',
        'audit',
    ]) {
        await page.goto(address)
        await settled(page)
        assert.equal(await page.locator('img, script:not([src^="app.js"])').count(), 0, `/${address}`)
        for (const width of [1280, 320]) {
            await page.setViewportSize({ width, height: 900 })
            await settled(page)
            const needed = await page.evaluate(() => document.documentElement.scrollWidth)
            if (needed > width) wide.push(`/${address} needs ${needed} of ${width} px`)
        }
    }
    assert.deepEqual(wide, [])
})

test('a search for strange texts finds them', async (t) => {
    const { id } = await strange()
    const page = await visit(t, 'messages')
    const field = page.getByRole('combobox', { name: 'Search', exact: true })
    await field.fill(`topic:${long} key:"${markup}${rightToLeft}"`)
    await press(page, 'Find')
    await says(page, '1 message is shown, the newest first.')
    await page.locator(`a[href="messages/${id}"]`).click()
    await page.getByRole('link', { name: `${markup}${rightToLeft}` }).click()
    await says(page, '1 message is shown, the newest first.')
})

test('the policy refuses what would become HTML, and that is noticed', async (t) => {
    const { cluster, tokens } = await world()
    const said = []
    const page = await open(t, cluster.nodes[0].url, 'topics', {
        token: tokens.read,
        expected: [{ test: (text) => said.push(text) > 0 }],
    })
    await settled(page)
    const outcome = await page.evaluate(() => {
        try {
            document.querySelector('main').innerHTML = '<img src=x onerror=alert(1)>'
            return 'taken'
        } catch (thrown) {
            return thrown.name
        }
    })
    assert.equal(outcome, 'TypeError')
    await page.evaluate(() => {
        const image = document.createElement('img')
        image.src = 'data:image/gif;base64,R0lGODlhAQABAAAAACw='
        document.body.append(image)
    })
    await says(page, 'Topics')
    t.after(() => {
        assert.ok(said.some((text) => text.includes('policy broken: require-trusted-types-for')))
        assert.ok(said.some((text) => text.includes('policy broken: img-src')))
    })
})
