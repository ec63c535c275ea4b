/* Takes the manual's picture of the portal, for a customer of whose three endpoints one fails:
 *
 *     node tests/portal-picture.mjs       writes ../docs/portal.png */
import { setTimeout as sleep } from 'node:timers/promises'
import { launch } from './browser.mjs'
import { Cluster, Receiver } from './cluster.mjs'

const seconds = 60
const types = ['order.paid', 'order.paid', 'order.refunded', 'invoice.sent', 'user.deleted']
const endpoints = {
    shop: [{ prefix: 'order.' }],
    books: ['invoice.sent', 'order.refunded'],
    crm: ['user.deleted'],
}

const receiver = await new Receiver().start(80)
const port = receiver.port === 80 ? '' : `:${receiver.port}`
const cluster = await new Cluster(1, ['--customer-portal-name=Northwind Pay']).start()
try {
    cluster.token = (await cluster.api('POST', '/api/tokens', { name: 'admin', role: 'admin' })).token
    await cluster.api('POST', '/api/topics', { name: 'acme' })
    for (const [name, type] of Object.entries(endpoints)) {
        const target = `http://${name}.acme.localhost${port}/webhooks`
        await cluster.api('POST', '/api/publishers', { topic: 'acme', target, of_customer: 'yes', filter: { attributes: { type } } })
    }
    for (let second = 0; second < seconds; second++) {
        if (second === seconds / 2) receiver.answer('books.acme.localhost', 503, 'Service Unavailable')
        for (const type of types) {
            await cluster.api('POST', '/api/messages', { topic: 'acme', payload: { type }, attributes: { type } })
        }
        await sleep(1000)
    }
    const made = await cluster.api('POST', '/api/tokens', { name: 'acme-9c1', role: 'subscribe', topics: ['acme'] })
    const browser = await launch()
    const context = await browser.newContext({ viewport: { width: 1100, height: 480 }, colorScheme: 'light' })
    const page = await context.newPage()
    await page.goto(`${cluster.nodes[0].url}/#token=${made.data.token}`)
    await page.waitForTimeout(2500)
    await page.screenshot({ path: new URL('../../docs/portal.png', import.meta.url).pathname })
    await browser.close()
} finally {
    await cluster.stop()
    receiver.stop()
}
