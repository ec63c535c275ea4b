// SECRET=whsec_... PORT=8000 node receiver.mjs
import { createHmac, timingSafeEqual } from 'node:crypto'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'

const key = Buffer.from((process.env.SECRET ?? '').replace('whsec_', ''), 'base64')
if (key.length === 0) throw new Error('SECRET is not the secret of a publisher')
const seen = new Set() // Keep this in your database, and write it with your work.

createServer(async (request, response) => {
    const body = await buffer(request).catch(() => '')
    const { 'webhook-id': message, 'webhook-timestamp': sent } = request.headers
    const digest = createHmac('sha256', key).update(`${message}.${sent}.`).update(body).digest('base64')
    const wanted = Buffer.from(`v1,${digest}`)
    const signatures = (request.headers['webhook-signature'] ?? '').split(' ').map((s) => Buffer.from(s))
    const signed = signatures.some((s) => s.length === wanted.length && timingSafeEqual(s, wanted))
    const valid = signed && Math.abs(Date.now() / 1000 - Number(sent)) <= 300
    const replay = request.headers['postoffice-replay'] ?? ''
    const delivery = `${message} ${replay}`
    // A copy that a link has stored again has another webhook-id, and the same origin id.
    const origin = `${request.headers['postoffice-origin-id'] ?? message} ${replay}`
    const isCopy = 'postoffice-maybe-duplicate' in request.headers && seen.has(origin)
    if (valid && !seen.has(delivery) && !isCopy) {
        console.log(body.toString()) // Your work goes here.
        seen.add(delivery).add(origin)
    }
    response.writeHead(valid ? 204 : 401).end()
}).listen(Number(process.env.PORT), '127.0.0.1')
