/* Every page can be read and used by everybody: axe-core finds nothing in either
 * theme, narrow or wide, and nothing has to be scrolled sideways at 320 px. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { open, press, settled, visit, world } from '../world.mjs'

const axe = new URL('../../node_modules/axe-core/axe.min.js', import.meta.url)
// Each takes half a minute, so the narrow one is left to `scripts/test --nightly`.
const widths = 'POSTOFFICE_TEST_DEFAULTS' in process.env ? [1280, 380] : [1280]
const pages = {
    '': 'Overview',
    publishers: 'Publishers',
    'publishers/new': 'New publisher',
    'publishers/1': 'payments to',
    'publishers/1/messages': 'payments to',
    'publishers/1/settings': 'payments to',
    'publishers/1/changes': 'payments to',
    'publishers/1/edit': 'Edit payments',
    'publishers/1/replay': 'Replay to payments',
    'publishers/99999': 'There is no publisher 99999',
    topics: 'Topics',
    'topics/new': 'New topic',
    'topics/payments': 'payments',
    'topics/payments/edit': 'Edit payments',
    'topics/nowhere': 'There is no topic nowhere',
    messages: 'Messages',
    'messages?state=dead&publisher=6': 'Messages',
    'messages?topic=payments&key=nobody': 'Messages',
    'messages/5': 'Message 5',
    publish: 'Publish a message',
    dead: 'Dead letters',
    replays: 'Replays',
    cluster: 'Cluster',
    audit: 'Audit',
    tokens: 'Tokens',
    reference: 'API',
    'sign-in': 'Postoffice production',
}

/** Gives what axe-core finds, in lines that say where. A theme changes colours
 * alone: in the second one only these are looked at. */
async function violations(page, colorScheme) {
    await page.emulateMedia({ colorScheme })
    const colours = ['color-contrast', 'link-in-text-block']
    const options = {
        resultTypes: ['violations'],
        ...(colorScheme === 'dark' ? { runOnly: colours } : { rules: { 'target-size': { enabled: true } } }),
    }
    const found = await page.evaluate(async (options) => {
        const { violations } = await window.axe.run(options)
        return violations.map(({ id, help, nodes }) => ({
            id,
            help,
            nodes: nodes.slice(0, 3).map((node) => `${node.html.slice(0, 200)} ${node.any[0]?.message ?? ''}`),
        }))
    }, options)
    return found.map(({ id, help, nodes }) => `${id}: ${help}\n${nodes.join('\n')}`)
}

/** Gives what is wrong with the page as it is now. */
async function faultsOf(page) {
    await settled(page)
    const found = []
    for (const width of widths) {
        await page.setViewportSize({ width, height: 900 })
        for (const colorScheme of ['light', 'dark']) {
            const here = await violations(page, colorScheme)
            found.push(...here.map((one) => `${width} px, ${colorScheme}: ${one}`))
        }
    }
    await page.setViewportSize({ width: 320, height: 700 })
    await settled(page)
    const [needed, given] = await page.evaluate(() => [document.documentElement.scrollWidth, document.documentElement.clientWidth])
    if (needed > given) found.push(`at 320 px the page is ${needed} px wide`)
    await page.setViewportSize({ width: 1280, height: 900 })
    return found
}

const options = { scripts: [readFileSync(axe, 'utf8')], expected: [/status of 404/] }

test('access', async (t) => {
    // A page for all: each new one is a process of the browser's.
    const page = await visit(t, 'topics', options)
    for (const [address, title] of Object.entries(pages)) {
        await t.test(`to /${address}`, async () => {
            await page.goto(address)
            await page.getByRole('heading', { name: title, level: 1 }).waitFor()
            assert.deepEqual(await faultsOf(page), [])
        })
    }
})

test('access to the portal, with an open card and the result of a test', async (t) => {
    const { cluster } = await world()
    const { token } = await cluster.api('POST', '/api/tokens', { name: 'payer', role: 'subscribe', topics: ['payments'] })
    await cluster.api('PATCH', '/api/publishers/1', { of_customer: 'yes' })
    const page = await open(t, cluster.nodes[0].url, '', { ...options, token })
    await page.getByRole('button', { name: 'Details' }).first().click()
    assert.deepEqual(await faultsOf(page), [])
    await page.goto('publishers/1')
    await press(page, 'Test…')
    await press(page, 'Send test')
    await page.locator('.result').waitFor()
    assert.deepEqual(await faultsOf(page), [])
})
