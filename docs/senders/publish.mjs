// Publishes each line of standard input once, although nodes fail. Needs Node.js 26.
//
//     POSTOFFICE_URL=http://a:4000,http://b:4000,http://c:4000 node publish.mjs orders
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

const nodes = (process.env.POSTOFFICE_URL ?? 'http://127.0.0.1:4000').split(',')
const token = process.env.POSTOFFICE_TOKEN

// Sends the same bytes to one node after the other, for up to a minute.
// The payload is JSON text, and is sent as it is: a Number would round long ids.
async function publish(topic, payload, key) {
    JSON.parse(payload) // Anything but one value could change the rest of the body.
    const body = `{"topic": ${JSON.stringify(topic)}, "payload": ${payload}}`
    const headers = { 'content-type': 'application/json', 'idempotency-key': key }
    if (token) headers.authorization = `Bearer ${token}`
    const deadline = performance.now() + 60_000
    for (;;) {
        const node = nodes[0]
        let status, text
        try {
            const request = { method: 'POST', headers, body, signal: AbortSignal.timeout(15_000) }
            const answer = await fetch(`${node.replace(/\/$/, '')}/api/messages`, request)
            text = await answer.text()
            status = answer.status
        } catch (error) {
            text = String(error.cause ?? error)
        }
        if (status === 201) return JSON.parse(text).id
        if (status < 500 && status !== 429) throw new Error(`${status} ${text}`)
        if (performance.now() > deadline) throw new Error(`it may or may not be stored: ${text}`)
        if (nodes[0] === node) nodes.push(nodes.shift())
        await sleep(200)
    }
}

for await (const line of createInterface({ input: process.stdin })) {
    if (line.trim() === '') continue
    // A key from your data, such as "order-42-paid", also survives a restart of this program.
    console.log(await publish(process.argv[2], line, crypto.randomUUID()))
}
