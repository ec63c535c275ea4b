/* A cluster with something to look at: forty publishers, of which one is stuck,
 * one paused, one throttled and one too slow, and some dead letters.
 *
 *     node tests/demo.mjs        starts it and prints its address */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, Receiver, until } from './cluster.mjs'

const quiet = ['shipments', 'returns', 'invoices', 'stock', 'prices', 'reviews']

/** Publishes payloads, a thousand at a time. */
export async function publish(cluster, topic, payloads, more = () => ({})) {
    const lines = payloads.map((payload, index) =>
        JSON.stringify({ topic, payload, attributes: {}, ...more(index) }),
    )
    for (let from = 0; from < lines.length; from += 1000) {
        const answer = await fetch(`${cluster.nodes[0].url}/api/messages/batch`, {
            method: 'POST',
            headers: {
                'content-type': 'application/x-ndjson',
                ...(cluster.token === undefined ? {} : { authorization: `Bearer ${cluster.token}` }),
            },
            body: lines.slice(from, from + 1000).join('\n'),
        })
        const text = await answer.text()
        if (!answer.ok || text.includes('"error"')) throw new Error(text.slice(0, 500))
    }
}

const payment = (index) => ({
    payment: `pay_${(index * 7919).toString(36)}Qm`,
    customer: { id: 20000 + ((index * 37) % 5000), name: 'Ana <img src=x onerror=alert(1)>' },
    amount: (100 + ((index * 131) % 40000)) / 100,
    currency: 'EUR',
})

/** Fills a cluster. Gives the publishers by name. */
export async function fill(cluster, receiver, { stuck = 1200, dead = 188 } = {}) {
    const topic = (name) =>
        cluster.api('POST', '/api/topics', { name, origin_host: 'shop.example.com' })
    const port = receiver.port === 80 ? '' : `:${receiver.port}`
    const publisher = (name, host, more = {}) =>
        cluster.api('POST', '/api/publishers', {
            topic: name,
            type: 'http',
            target: `http://${host}.localhost${port}/hooks`,
            active: true,
            ...more,
        })
    await Promise.all(['payments', 'customers', 'orders', ...quiet].map(topic))
    const made = {
        ledger: await publisher('payments', 'ledger', {
            description: 'Ledger, team finance',
            seconds_retry: 30,
        }),
        mailer: await publisher('payments', 'mailer'),
        crm: await publisher('customers', 'crm'),
        books: await publisher('orders', 'books'),
        bi: await publisher('orders', 'bi', { max_in_flight: 2 }),
        prices: await publisher('prices', 'prices', { max_attempts: 1, ordering: 'strict' }),
    }
    for (let index = 0; index < 34; index++) {
        await publisher(quiet[index % quiet.length], `${quiet[index % quiet.length]}-${index + 1}`)
    }
    receiver.answer('ledger.localhost', 503, 'upstream connect error or disconnect/reset before headers')
    receiver.answers.set('prices.localhost', (body) =>
        body.includes('LEJ1')
            ? { status: 422, text: '{"error":"no such site"}' }
            : { status: 200 },
    )
    receiver.answer('books.localhost', 503, '', { headers: { 'retry-after': '600' } })
    receiver.answer('bi.localhost', 200, '', { delayMs: 800 })
    await cluster.api('POST', `/api/publishers/${made.crm.id}/pause`, {
        reason: 'CRM migration until 20:00',
    })
    await publish(cluster, 'payments', Array.from({ length: stuck }, (_, i) => payment(i)), (i) => ({
        key: `customer-${20000 + ((i * 37) % 5000)}`,
        attributes: { kind: i % 3 === 0 ? 'refunded' : 'captured', source: `checkout-${i % 4}` },
    }))
    await publish(cluster, 'customers', Array.from({ length: 40 }, (_, i) => ({ id: i, vip: i % 9 === 0 })))
    await publish(cluster, 'orders', Array.from({ length: 300 }, (_, i) => ({ order: i, lines: i % 7 })))
    await publish(
        cluster,
        'prices',
        // What gets through in between keeps the circuit closed.
        Array.from({ length: 2 * dead }, (_, i) => ({
            sku: `HX-${1000 + i}`,
            site: i % 2 === 0 ? 'LEJ1' : 'FRA7',
            free: i % 20,
        })),
    )
    for (const name of quiet) {
        await publish(cluster, name, Array.from({ length: 20 }, (_, i) => ({ [name]: i })))
    }
    await until('dead letters', async () => {
        const { dead: count } = await cluster.api('GET', `/api/publishers/${made.prices.id}`)
        return count >= dead
    }, 60_000)
    await until('an open circuit', async () => {
        const { state } = await cluster.api('GET', `/api/publishers/${made.ledger.id}`)
        return state === 'circuit_open'
    }, 60_000)
    return made
}

if (import.meta.main) {
    const receiver = await new Receiver().start(80)
    const cluster = await new Cluster(3, ['--cluster-name=production']).start()
    const stop = () =>
        void cluster.stop().then(() => {
            receiver.stop()
            process.exit(0)
        })
    process.on('SIGINT', stop)
    process.on('SIGTERM', stop)
    const made = await fill(cluster, receiver).catch((thrown) => {
        console.error(thrown)
        stop()
        return sleep(60_000)
    })
    console.log(JSON.stringify({ urls: cluster.nodes.map((node) => node.url), made: Object.fromEntries(Object.entries(made).map(([name, one]) => [name, one.id])) }))
    for (let index = 0; ; index++) {
        await publish(cluster, 'payments', [payment(index), payment(index + 1)]).catch(() => undefined)
        await publish(cluster, 'orders', [{ order: index }]).catch(() => undefined)
        await sleep(500)
    }
}
