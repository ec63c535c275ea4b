/* Many messages at once: counted before, with progress, stopped at any time. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { publish } from '../demo.mjs'
import { press, says, visit, world } from '../world.mjs'

/** Makes a publisher with this many dead letters, which its target now takes. */
async function dead(name, count) {
    const { cluster, receiver } = await world()
    await cluster.api('POST', '/api/topics', { name, origin_host: 'shop.example.com' })
    const { id } = await cluster.api('POST', '/api/publishers', {
        topic: name,
        type: 'http',
        target: `${receiver.url}/${name}`,
        active: true,
        max_attempts: 1,
        max_in_flight: 1,
    })
    const state = () => cluster.api('GET', `/api/publishers/${id}`)
    receiver.answers.set(`/${name}`, (body) =>
        body === '"bad"' ? { status: 422, text: 'no such customer' } : { status: 200 },
    )
    // What gets through in between keeps the circuit closed.
    await publish(cluster, name, Array.from({ length: 2 * count }, (_, i) => (i % 2 === 0 ? 'bad' : 'good')))
    await until('all are dead', async () => (await state()).dead === count)
    receiver.answer(`/${name}`, 200)
    return { cluster, receiver, id, state }
}

test('dead letters are sent again, and that is stopped', async (t) => {
    const { receiver, id, state } = await dead('again', 30)
    const page = await visit(t, `publishers/${id}`, { as: 'operate' })
    await press(page, 'Send 30 dead letters again…')
    const dialog = page.getByRole('dialog', { name: /^Send 30 messages again/ })
    await dialog.getByText('422 Unprocessable').waitFor()
    assert.equal(await dialog.getByRole('row').count(), 3)
    await press(page, 'Try one first')
    await says(page.getByRole('dialog', { name: /^Send 29 messages again/ }), /200 OK/)

    // Its target holds an answer back: until then it runs, and can be stopped.
    const { promise: held, resolve: release } = Promise.withResolvers()
    receiver.answers.set('/again', () => ({ status: 200, after: held }))
    await press(page, /^Send \d+ again$/)
    await press(page, 'Cancel replay')
    await press(page, 'Close')
    await page.goto(`replays?publisher=${id}`)
    await page.getByRole('row', { name: /^Cancelled again/ }).waitFor()
    release()
    await until('the unsent ones are dead again', async () => {
        const { dead, backlog } = await state()
        return dead > 0 && backlog === 0
    })
})

test('a replay of discarded messages behind a pending one says that it cannot be stopped', async (t) => {
    const { cluster, id, state } = await dead('returned', 1)
    await cluster.api('POST', `/api/publishers/${id}/pause`)
    await publish(cluster, 'returned', [0, 7, 7, 7])
    await cluster.api('POST', `/api/publishers/${id}/replay`, { action: 'discard', state: 'pending', q: '7' })
    await until('they are discarded', async () => (await state()).discarded === 3)
    const page = await visit(t, `messages?publisher=${id}&state=discarded`, { as: 'operate' })
    await page.getByRole('row').getByRole('checkbox').last().check()
    await press(page, 'Send again…')
    await says(page.getByRole('dialog'), /may not stop the discarded messages/)
    await press(page, 'Send 3 again')
    await says(page.getByRole('dialog'), /3 put back into the backlog.*discard them again/s)
})

test('dead letters of one cause are sent again', async (t) => {
    const { id, state } = await dead('causes', 5)
    const page = await visit(t, 'dead', { as: 'operate' })
    const row = page.getByRole('row', { name: /^causes to .*422 Unprocessable.*no such customer/ })
    await row.getByRole('button', { name: 'Send again…' }).click()
    // The focus stays in the dialog while it counts and sends.
    await page.getByRole('button', { name: 'Send 5 again' }).waitFor()
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    await says(page, '5 of 5: 5 delivered')
    await page.keyboard.press('Enter')
    await row.waitFor({ state: 'detached' })
    assert.equal((await state()).dead, 0, `of publisher ${id}`)
})

test('more than a hundred are discarded only with their number', async (t) => {
    const { id, state } = await dead('discards', 101)
    const page = await visit(t, `messages?publisher=${id}&state=dead`, { as: 'operate' })
    await page.getByLabel('Choose all of this page').check()
    await page.getByRole('region', { name: 'Chosen' }).getByRole('button', { name: 'Discard…' }).click()
    const discard = page.getByRole('button', { name: 'Discard 101', exact: true })
    await discard.waitFor()
    assert.ok(await discard.isDisabled())
    await page.getByLabel(/Type 101/).fill('101')
    await discard.click()
    await says(page, '101 of 101: 101 discarded')
    await press(page, 'Close')
    await says(page, 'Nothing found.')
    assert.equal((await state()).dead, 0)
})

test('what was delivered is replayed', async (t) => {
    const { receiver, made } = await world()
    const got = () => receiver.got.filter((one) => one.headers.host.startsWith('mailer.')).length
    const before = got()
    const page = await visit(t, `publishers/${made.mailer.id}/replay`, { as: 'operate' })
    await press(page, 'Count messages…')
    // Who thinks better of it has the form still.
    await press(page, 'Cancel')
    await press(page, 'Count messages…')
    await press(page, 'Send 60 again')
    await says(page, '60 of 60: 60 delivered')
    await press(page, 'Close')
    await page.getByRole('heading', { name: 'Replays' }).waitFor()
    await page.getByRole('row', { name: /Done payments.*mailer/ }).waitFor()
    assert.equal(got() - before, 60)
})
