/* The law of "All that match": for any search and action, the dialog accounts for each listed message, and the
 * receiver gets what the dialog has said. POSTOFFICE_SEED and POSTOFFICE_ROUNDS draw other and more searches. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { once, open, press, says, settled, startCluster } from '../world.mjs'

const node = once(async () => {
    const { cluster, receiver } = await startCluster(1)
    const post = (path, body = {}) => cluster.api('POST', `/api/${path}`, body)
    const get = (path) => cluster.api('GET', `/api/${path}`)
    return { receiver, post, get, url: cluster.nodes[0].url }
})

const later = '2099-01-01T00:00:00.000Z'

/** The state in which each fate leaves its message. */
const fates = { delivered: 'delivered', mended: 'delivered', dead: 'dead', filtered: 'filtered', retrying: 'retrying', pending: 'pending', discarded: 'discarded', scheduled: 'scheduled', cancelled: 'discarded' }

/** Makes a paused publisher with two messages of each fate, and gives those by their ids. */
async function everyFate(topic, draw) {
    const { receiver, post, get } = await node()
    await post('topics', { name: topic })
    const filter = { attributes: { wanted: 'yes' } }
    const { id } = await post('publishers', { topic, target: `${receiver.url}/${topic}`, filter, dead_statuses: [400], seconds_retry: 3600, retry_max_seconds: 3600 })
    receiver.answers.set(`/${topic}`, (body) => ({ status: { dead: 400, mended: 400, retrying: 422 }[JSON.parse(body).fate] ?? 200 }))
    const all = new Map()
    const publish = async (fate, more = {}) => {
        const ids = []
        for (const number of [1, 2]) {
            const [colour, payload] = [draw(['red', 'blue']), { fate, number }]
            const attributes = { colour, wanted: fate === 'filtered' ? 'no' : 'yes' }
            ids.push((await post('messages', { topic, key: colour, attributes, payload, ...more })).id)
            all.set(ids.at(-1), { fate, body: JSON.stringify(payload) })
        }
        return ids
    }
    const has = (counts) => until(JSON.stringify(counts), async () => assert.partialDeepStrictEqual(await get(`publishers/${id}`), counts) ?? true)
    const mended = await publish('mended')
    await has({ dead: 2 })
    const failing = receiver.answers.get(`/${topic}`)
    receiver.answer(`/${topic}`, 200)
    for (const one of mended) await post(`messages/${one}/retry`)
    await has({ delivered: 2 })
    receiver.answers.set(`/${topic}`, failing)
    for (const fate of ['dead', 'delivered', 'filtered', 'retrying']) await publish(fate)
    await has({ delivered: 4, dead: 2, filtered: 2, retrying: 2, in_flight: 0 })
    await post(`publishers/${id}/pause`)
    await publish('pending')
    await publish('scheduled', { schedule_at: later })
    for (const one of [...(await publish('discarded')), ...(await publish('cancelled', { schedule_at: later }))]) await post(`messages/${one}/discard`)
    receiver.answer(`/${topic}`, 200)
    return { id, all }
}

/** The manual's rules. */
function takes(action, fate, query) {
    if (action === 'Discard') return ['scheduled', 'pending', 'retrying', 'dead'].includes(fate)
    return ['delivered', 'mended', 'dead'].includes(fate) || (fate === 'discarded' && query.includes('state='))
}

/** Adds up the amounts by state in the sentences that begin with "This VERB". */
function amounts(text, verb) {
    const sums = {}
    for (const [sentence] of text.matchAll(new RegExp(`This ${verb} [^.]*`, 'g'))) {
        for (const [, amount, word] of sentence.matchAll(/(\d+) (\w+)/g)) {
            const state = word === 'waiting' ? 'pending' : word
            sums[state] = (sums[state] ?? 0) + Number(amount)
        }
    }
    return sums
}

const byState = (messages) => Object.fromEntries(Map.groupBy(messages, ({ fate }) => fates[fate]).entries().map(([state, some]) => [state, some.length]))

test('all that match are the listed messages, whatever the search and the action', async (t) => {
    let seed = Number(process.env.POSTOFFICE_SEED ?? 1)
    t.diagnostic(`seed ${seed}`)
    const draw = (choices) => choices[Math.floor(((seed = (seed * 48_271 + 11) % 2_147_483_647) / 97) % choices.length)]
    const { receiver, post, get, url } = await node()
    const page = await open(t, url, 'messages')
    const states = [...new Set(Object.values(fates))].map((state) => `&state=${state}`)
    const undelivered = '&state=pending&state=retrying&state=ambiguous&state=dead'
    const searches = ['', undelivered, '&status=400']
    while (searches.length < Number(process.env.POSTOFFICE_ROUNDS ?? 5)) {
        const some = [...new Set([draw([...states, '']), draw([...states, ''])])].join('')
        searches.push(draw([some, some, '']) + draw(['', '&key=red', '&attr.colour=blue', '&field./number=1', '&q=ed', '&class=http_4xx']))
    }
    for (const [round, query] of searches.entries()) {
        for (const action of ['Send again', 'Discard']) {
            const topic = `law-${round}-${action[0]}`
            const what = `${action}: ${query}`
            const { id, all } = await everyFate(topic, draw)
            await page.goto(`messages?topic=${topic}${query}`)
            await says(page, /shown, the newest first|Nothing found/)
            const links = await page.locator('.found tbody a[href^="messages/"]').allInnerTexts()
            const listed = links.map((text) => all.get(Number(text)))
            if (listed.length === 0) continue
            const taken = listed.filter(({ fate }) => takes(action, fate, query))
            await page.getByLabel('Choose all of this page').check()
            await press(page.locator('.chosen > span').first(), `${action}…`)
            const dialog = page.getByRole('dialog')
            await dialog.waitFor()
            await dialog.getByText('Counting…').waitFor({ state: 'detached' })
            await settled(page)
            const text = await dialog.innerText()
            assert.deepEqual(amounts(text, 'takes'), byState(taken), what)
            assert.deepEqual(amounts(text, 'leaves'), byState(listed.filter((one) => !taken.includes(one))), what)
            const before = receiver.got.length
            if (taken.length > 0) {
                await press(dialog, new RegExp(`^(Discard|Send) (up to )?${taken.length}\\b`))
                await says(dialog, ` of ${taken.length}`)
            }
            await post(`publishers/${id}/resume`)
            await until('all is sent', async () => {
                const { data: replays } = await get(`replays?publisher=${id}`)
                return replays.every(({ state }) => state === 'done') && (await get(`publishers/${id}`)).backlog === 0
            })
            const waiting = [...all.values()].filter(({ fate }) => fate === 'pending' || fate === 'retrying')
            const expected = action === 'Discard' ? waiting.filter((one) => !taken.includes(one)) : [...waiting, ...taken]
            const bodies = (some) => some.map(({ body }) => body).sort()
            assert.deepEqual(bodies(receiver.got.slice(before)), bodies(expected), what)
            assert.equal((await get(`topics/${topic}`)).scheduled, 2 - taken.filter(({ fate }) => fate === 'scheduled').length, what)
        }
    }
})

test('ticked messages are offered only what the node then does', async (t) => {
    const { post, url } = await node()
    const { all } = await everyFate('ticked', (choices) => choices[0])
    const page = await open(t, url, 'messages?topic=ticked')
    const dialog = page.getByRole('dialog')
    const choose = async (button) => {
        await page.getByLabel('Choose all of this page').check()
        await press(page.locator('.chosen'), button)
    }
    await choose(`Send 8 of ${all.size} again…`)
    await says(dialog, '2 messages were scheduled for later, and cancelled. They will be sent now')
    await press(dialog, 'Send 8 again')
    await says(page, '8 messages will be sent again.')

    // A scheduled message is cancelled for both publishers, or for none.
    await post('publishers', { topic: 'ticked', target: 'http://127.0.0.1:9/second', active: false })
    await page.goto('messages?topic=ticked&state=scheduled')
    await choose('Discard 2…')
    await dialog.getByRole('checkbox').last().uncheck()
    await says(dialog, '2 scheduled messages will still be sent')
    await says(dialog, 'There is nothing to discard')
    assert.doesNotMatch(await dialog.getByRole('group').innerText(), /scheduled/)
    await dialog.getByRole('checkbox').last().check()
    await press(dialog, 'Discard 2')
    await says(page, '2 messages were discarded.')
})

test('the form of a replay counts a scheduled message by its receipt, as the list does', async (t) => {
    const { receiver, post, get, url } = await node()
    await post('topics', { name: 'receipt' })
    const { id } = await post('publishers', { topic: 'receipt', target: `${receiver.url}/receipt` })
    const message = await post('messages', { topic: 'receipt', payload: 1, schedule_at: later })
    await post(`messages/${message.id}/discard`)
    await post(`messages/${message.id}/retry`)
    await until('it arrives', async () => (await get(`publishers/${id}`)).delivered === 1)
    const page = await open(t, url, `publishers/${id}/replay`)
    await page.getByLabel('Until').fill((await get(`messages/${message.id}`)).received_at)
    await press(page, 'Count messages…')
    await says(page.getByRole('dialog'), 'Send 1 message again')
})
