/* A link: it is made in the site's form, and the centre shows the site. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { open, press, says, startCluster } from '../world.mjs'

test('a link is made in the form, and the centre names its site', async (t) => {
    const [site, centre] = (await Promise.all([startCluster(1), startCluster(1)])).map(
        ({ cluster }) => cluster.nodes[0].url,
    )
    const post = async (url, body) => (await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })).status
    const headers = { 'content-type': 'application/json' }
    for (const url of [site, centre]) assert.equal(await post(`${url}/api/topics`, { name: 'sales' }), 201)
    assert.equal(await post(`${site}/api/messages`, { topic: 'sales', payload: 1 }), 201)

    const form = await open(t, site, 'publishers/new?topic=sales')
    await form.getByLabel('Sends to').selectOption('postoffice')
    await form.getByLabel('Target', { exact: true }).fill(`${centre}/api/topics/sales`)
    assert.ok(await form.getByLabel('Bearer token').isVisible())
    assert.equal(await form.getByLabel('Concurrent requests').count(), 0)
    await press(form, 'Create publisher')

    assert.equal(await post(`${site}/api/topics`, { name: 'refunds' }), 201)
    const second = { topic: 'refunds', type: 'postoffice', target: `${centre}/api/topics/sales` }
    assert.equal(await post(`${site}/api/publishers`, second), 201)

    const topic = await open(t, centre, 'topics/sales')
    await says(topic, 'Sites that send to this topic')
    await says(topic, /anonymous\s+Active[^]*anonymous\s+Active/)
    await says(await open(t, centre, 'messages/1'), /anonymous, which received it/)

    const idAtSite = async (id) => (await (await fetch(`${site}/api/messages/${id}`)).json()).data.public_id
    const page = await open(t, centre, `messages/${await idAtSite(1)}`, { expected: [/404/] })
    await page.waitForURL(/messages\/1$/)
    await says(page, /anonymous, which received it/)
    await page.goto(`${centre}/messages`)
    for (const [text, said] of [
        ['site:another', 'Nothing found'],
        [`site:anonymous origin-id:${await idAtSite(1)}`, '1 message is shown'],
    ]) {
        const field = page.getByRole('combobox', { name: 'Search' })
        await field.fill(text)
        await field.press('Enter')
        await says(page, said)
        assert.equal(await field.inputValue(), text)
    }
    await page.goto(`${centre}/messages/msg_aaaaaaaaaaaacaaaaaaaaaaaae`)
    await says(page, /There is no message[^]*it may still be waiting there/)

    await topic.getByRole('link', { name: 'anonymous' }).first().click()
    await says(topic, '1 message is shown')
})
