/* What the tests in browser/ share: one cluster of three nodes with something to
 * look at, one receiver and one browser, started when a test first asks. */
import assert from 'node:assert/strict'
import { after } from 'node:test'
import { launch } from './browser.mjs'
import { watchButtons } from './buttons.mjs'
import { Cluster, defaultPatienceMs, Receiver, until } from './cluster.mjs'
import { fill } from './demo.mjs'

const endings = []
after(async () => {
    for (const end of endings.reverse()) await end()
})

/** Ends something when all tests of this process have. */
export function atEnd(end) {
    endings.push(end)
}

/** Gives the same promise each time: what is shared starts once. */
export function once(make) {
    let made
    return () => (made ??= make())
}

const browser = once(async () => {
    const launched = await launch()
    atEnd(() => launched.close())
    return launched
})

/** Starts a cluster and a receiver of a test's own. */
export async function startCluster(count, settings = [], onDisk = undefined) {
    const receiver = await new Receiver().start()
    atEnd(() => receiver.stop())
    const cluster = new Cluster(count, settings, onDisk)
    atEnd(() => cluster.stop())
    return { cluster: await cluster.start(), receiver }
}

/** Gives `cluster`, `receiver`, the publishers that demo.mjs makes, by name, and
 * `tokens`: one of each role, named like it, and `customers`, which may operate
 * on that topic alone. */
export const world = once(async () => {
    const { cluster, receiver } = await startCluster(3, ['--cluster-name=production'])
    const tokens = {}
    for (const role of ['admin', 'publish', 'read', 'operate', 'customers']) {
        const of = role === 'customers' ? { role: 'operate', topics: [role] } : { role }
        tokens[role] = (await cluster.api('POST', '/api/tokens', { name: role, ...of })).token
        cluster.token ??= tokens.admin
    }
    const made = await fill(cluster, receiver, { stuck: 60, dead: 12 })
    return { cluster, receiver, tokens, made }
})

/** Opens `address` of the shared cluster, signed in with the token `as`. */
export async function visit(t, address, { as = 'admin', node = 0, ...options } = {}) {
    const { cluster, tokens } = await world()
    return open(t, cluster.nodes[node].url, address, { token: tokens[as], ...options })
}

/** Requests without an answer yet, of each page. */
const underWay = new WeakMap()

/** Waits until a page has all that it asked for, and shows it. */
export async function settled(page) {
    await page.locator('h1').first().waitFor()
    const frames = () =>
        page.evaluate(() => new Promise((done) => window.requestAnimationFrame(() => setTimeout(done))))
    const asked = underWay.get(page)
    const none = () => {
        if (asked.size > 0) throw new Error([...asked].map((request) => request.url()).join(' '))
        return true
    }
    await until('no request is under way', async () => {
        none()
        await frames()
        await frames()
        return none()
    })
}

/** Opens a page that is closed after test `t`. By then it must have asked no
 * other host for anything, broken no rule of its policy and logged no error,
 * except those that `expected` matches, and 401 between signing out and in. */
export async function open(t, node, address, { token, expected = [], scripts = [], ...options } = {}) {
    const context = await (
        await browser()
    ).newContext({ baseURL: node, viewport: { width: 1280, height: 900 }, ...options })
    context.setDefaultTimeout(defaultPatienceMs)
    const page = await context.newPage()
    await watchButtons(page)
    const troubles = []
    t.after(async () => {
        if (process.env.POSTOFFICE_PICTURES !== undefined) {
            const name = t.name.replace(/\W+/g, '-').slice(0, 60)
            await page.screenshot({ path: `${process.env.POSTOFFICE_PICTURES}/${name}.png` })
        }
        await context.close()
        const unexpected = troubles.filter((trouble) => !expected.some((one) => one.test(trouble)))
        assert.deepEqual(unexpected, [])
    })
    if (token !== undefined) {
        const answer = await context.request.post('/api/session', { data: { token } })
        assert.equal(answer.status(), 200)
    }
    page.on('pageerror', (error) => troubles.push(error.stack ?? error.message))
    // A poll may leave just as the cookie is deleted.
    let signedOut = false
    context.on('request', (request) => {
        if (!request.url().endsWith('/api/session') || request.method() === 'GET') return
        signedOut = request.method() === 'DELETE'
    })
    page.on('console', (message) => {
        if (signedOut && /status of 401/.test(message.text())) return
        // A form previews what is half typed, and shows the refusal.
        if (message.location().url.endsWith('/preview') && /status of 40[09]/.test(message.text())) return
        if (message.type() === 'error') troubles.push(`${message.text()} (${message.location().url})`)
    })
    const asked = new Set()
    underWay.set(page, asked)
    page.on('request', (request) => {
        const url = new URL(request.url())
        if (url.hostname !== '127.0.0.1') troubles.push(`asked ${request.url().slice(0, 200)}`)
        if (url.pathname !== '/api/events') asked.add(request)
    })
    // What a page asked for before it was left has no end, and it may ask until the next replaces it.
    let leaving = false
    page.on('response', (answer) => {
        if (!answer.request().isNavigationRequest()) return
        asked.clear() // A download replaces nothing.
        leaving = true
    })
    page.on('framenavigated', () => {
        if (leaving) asked.clear()
        leaving = false
    })
    page.on('requestfinished', (request) => asked.delete(request))
    page.on('requestfailed', (request) => asked.delete(request))
    await page.addInitScript(() => {
        document.addEventListener('securitypolicyviolation', (event) => {
            console.error(`policy broken: ${event.violatedDirective} ${event.sample}`)
        })
    })
    for (const content of scripts) await page.addInitScript({ content })
    await page.goto(address)
    return page
}

/** Waits until the page says it, in its own words or by a pattern. */
export async function says(page, words) {
    await page.getByText(words).filter({ visible: true }).first().waitFor()
}

/** Presses the button or follows the link of this name. */
export async function press(page, name, role = 'button') {
    await page.getByRole(role, { name, exact: typeof name === 'string' }).click()
}

/** Opens these sections of a form. */
export async function unfold(page, ...titles) {
    for (const title of titles) await page.locator('summary').getByText(title, { exact: true }).click()
}

/** The option of `open` with which `copied` works. */
export const clipboard = { permissions: ['clipboard-read', 'clipboard-write'] }

/** Presses a button that copies, and gives what it has copied. */
export async function copied(within, name) {
    const button = await within.getByRole('button', { name, exact: true }).elementHandle()
    await button.click()
    await button.waitForSelector('text=copied')
    return button.evaluate(() => window.navigator.clipboard.readText())
}

/** Whether the middle of an element is within the window, and is not covered. */
export function isInSight(locator) {
    return locator.evaluate((element) => {
        const { x, y, width, height } = element.getBoundingClientRect()
        return element.contains(document.elementFromPoint(x + width / 2, y + height / 2))
    })
}
