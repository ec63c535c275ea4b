/* A harmful step asks first, a webhook keeps its bytes, and a view is in its URL. */
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { clipboard, copied, once, open, press, says, startCluster } from '../world.mjs'

const node = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const post = (path, body = {}) => cluster.api('POST', `/api/${path}`, body)
    const get = (path) => cluster.api('GET', `/api/${path}`)
    const { url } = cluster.nodes[0]
    const publisher = async (topic, more = {}) => {
        await post('topics', { name: topic })
        return (await post('publishers', { topic, target: `${receiver.url}/${topic}`, ...more })).id
    }
    return { cluster, receiver, post, get, publisher, url, visit: (t, address, options) => open(t, url, address, options) }
})

test('a cancel asks and keeps the due time, and sending again says that it goes now', async (t) => {
    const { post, get, publisher, visit } = await node()
    await publisher('far')
    const { id } = await post('messages', { topic: 'far', payload: 1, schedule_at: '2099-06-15T12:00:00Z' })
    const page = await visit(t, `messages/${id}`)
    const dialog = page.getByRole('dialog')
    await press(page, /^Cancel message/)
    await says(dialog, 'It cannot be scheduled again.')
    assert.equal((await get(`messages/${id}`)).state, 'scheduled')
    await press(dialog, 'Cancel message')
    await press(page, 'Send again')
    await says(dialog, /was scheduled for 1[56] Jun 2099 .*It will be sent now/)
    assert.equal((await get(`messages/${id}`)).state, 'discarded')
    await press(dialog, 'Send again')
    await says(page, 'was cancelled, and then sent again and delivered')
    assert.equal((await get(`messages/${id}`)).was_scheduled_for, '2099-06-15T12:00:00.000Z')
})

test('the changes of a form include a default that follows them', async (t) => {
    const { publisher, visit } = await node()
    const page = await visit(t, `publishers/${await publisher('batched')}/edit?field=batch`)
    await page.locator('[data-option=batch]').selectOption('array')
    await says(page.locator('.changes'), 'Concurrent requests: 64 → 16')
})

test('a webhook is shown, copied and saved with its own bytes', async (t) => {
    const { post, get, url, visit } = await node()
    await post('topics', { name: 'hooks', inbox: 'github', inbox_secret: 'secret' })
    const page = await visit(t, 'messages', clipboard)
    for (const [body, extension] of [[' {"a": 1}\r\n', 'json'], ['a=1&b="2"\r\n', 'txt'], [Buffer.from([0, 255, 1]), 'bin']]) {
        const headers = { 'x-hub-signature-256': `sha256=${createHmac('sha256', 'secret').update(body).digest('hex')}` }
        assert.equal((await fetch(`${url}/in/hooks`, { method: 'POST', headers, body })).status, 200)
        await page.goto(`messages/${(await get('messages?topic=hooks')).data[0].id}`)
        const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Save')])
        assert.deepEqual(readFileSync(await download.path()), Buffer.from(body))
        assert.ok(download.suggestedFilename().endsWith(`.${extension}`))
        if (typeof body !== 'string') continue
        assert.equal(await copied(page, 'payload'), body)
        await press(page, 'As published')
        assert.equal(await page.getByLabel('Payload as published').textContent(), body)
    }
})

test('ticked messages are erased, and the search stays', async (t) => {
    const { post, get, publisher, visit } = await node()
    await publisher('people', { active: false })
    await post('bulk_messages', { topic: 'people', payload: ['ada', 'ada too', 'bob'] })
    const page = await visit(t, 'messages?topic=people&q=ada')
    await page.getByLabel('Choose all of this page').check()
    await press(page, 'Erase 2…')
    const dialog = page.getByRole('dialog')
    await says(dialog, 'Erasing discards 2 undelivered messages')
    await dialog.getByRole('textbox').fill('erase')
    await press(dialog, 'Erase')
    await says(page, '2 messages were erased.')
    await says(page, 'Nothing found')
    assert.deepEqual((await get('messages?topic=people')).data.map(({ preview }) => preview), ['"bob"'])
})

test('a shared search ignores foreign parameters, and a paused publisher’s backlog is discarded', async (t) => {
    const { post, get, publisher, visit } = await node()
    const id = await publisher('shared', { active: false })
    await post('messages', { topic: 'shared', payload: 1, attributes: { tenant: 't-77' } })
    const page = await visit(t, 'messages?topic=shared&q=t-77&utm_source=x')
    await says(page, 'attr.tenant:t-77')
    await press(page, 'Show', 'link')
    await says(page, '1 message is shown')
    await page.goto(`publishers/${id}`)
    await press(page, 'Discard the backlog…')
    await press(page, 'Discard 1')
    await until('it is empty', async () => (await get(`publishers/${id}`)).backlog === 0)
    await page.goto(`replays?publisher=${id}`)
    await says(page, `Only those of publisher ${id} are shown.`)
})

test('a page of the audit log and a route have URLs, and a change fits a phone', async (t) => {
    const { cluster, post, publisher, visit } = await node()
    const id = await publisher('audited')
    await cluster.api('PATCH', `/api/publishers/${id}`, { target: `http://127.0.0.1:9/${'long'.repeat(20)}`, target_is_secret: false })
    const page = await visit(t, 'audit', { viewport: { width: 360, height: 700 } })
    await page.locator('tbody button').first().click()
    await page.locator('.differences').waitFor()
    assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 360)
    await Promise.all(Array.from({ length: 50 }, (_, index) => post('topics', { name: `audited-${index}` })))
    await page.reload()
    await press(page, 'Older ones')
    await page.waitForURL(/cursor=/)
    assert.equal(await page.evaluate(() => window.scrollY), 0)
    await page.getByLabel('Who', { exact: true }).fill('anon')
    await page.waitForURL(/audit\?who=anon$/)

    await page.goto('reference?q=replay&route=startReplay')
    await page.getByRole('link', { name: 'Link to this route' }).waitFor()
    assert.equal(await page.getByLabel('Filter routes').inputValue(), 'replay')
})
