/* The page when something is broken: it says what, and heals by itself. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { until } from '../cluster.mjs'
import { atEnd, once, open, press, says, settled, startCluster } from '../world.mjs'

const expected = [/Failed to load resource/]

const three = once(async () => {
    const { cluster, receiver } = await startCluster(3)
    await cluster.api('POST', '/api/topics', { name: 'orders', origin_host: 'shop.example.com' })
    const { id } = await cluster.api('POST', '/api/publishers', {
        topic: 'orders',
        type: 'http',
        target: `${receiver.url}/orders`,
        active: true,
    })
    await cluster.api('POST', `/api/publishers/${id}/pause`, {})
    return { cluster, id }
})

/** Opens a page of a node that does not lead. Gives the indexes of all. */
async function follower(t, address) {
    const { cluster, id } = await three()
    // A test that failed may have left one dead.
    for (const index of cluster.nodes.keys()) if (cluster.ended(index)) cluster.run(index)
    await cluster.ready()
    const leader = await cluster.leader()
    const mine = (leader + 1) % 3
    const page = await open(t, cluster.nodes[mine].url, address(id), { expected })
    await healthy(page)
    return { cluster, page, leader, mine, third: (leader + 2) % 3 }
}

/** Waits until the line on top says it; what is read aloud there comes later. */
async function health(page, words) {
    await until(`the health line says ${words}`, async () => {
        const said = await page
            .locator('.health')
            .evaluate((line) =>
                [...line.childNodes]
                    .filter((node) => node.className !== 'hidden')
                    .map((node) => node.textContent)
                    .join(''),
            )
        if (words.test(said)) return true
        throw new Error(said)
    })
}

const healthy = (page) => health(page, /^Postoffice is healthy\./)

test('the leader fails', async (t) => {
    const { cluster, page, leader } = await follower(t, () => 'topics')
    await cluster.kill(leader)
    await health(page, new RegExp(`Node ${leader + 1} is unreachable, and one more failure stops the cluster`))
    await page.getByRole('link', { name: 'orders' }).waitFor()
    cluster.run(leader)
    await healthy(page)
})

test('one node alone is left', async (t) => {
    const { cluster, page, leader, third } = await follower(t, (id) => `publishers/${id}`)
    const resume = page.getByRole('button', { name: 'Resume' })
    assert.ok(await resume.isEnabled())
    await cluster.kill(third)
    await cluster.kill(leader)
    await health(page, /The cluster has had no leader since .* Messages that were already accepted are safe/)
    // What this node knows is shown still, also on pages that are opened now.
    assert.ok(await resume.isDisabled())
    await press(page, 'Overview', 'link')
    await says(page, /shows the local data of node \d/)
    await settled(page)
    cluster.run(leader)
    cluster.run(third)
    await healthy(page)
})

test('the node of the page fails', async (t) => {
    const { cluster, page, mine } = await follower(t, () => 'publishers')
    await cluster.kill(mine)
    await health(page, /No connection to this node since .* Trying again/)
    await says(page, 'No connection')
    await page.getByRole('link', { name: /^orders to/ }).waitFor()
    cluster.run(mine)
    await healthy(page)
    await says(page, `Live from node ${mine + 1}`)
})

test('the stream of events is refused', async (t) => {
    const { cluster, page, mine } = await follower(t, () => 'topics')
    await page.route('**/api/events', (route) => route.fulfill({ status: 503 }))
    await page.reload()
    await says(page, `Every 5 s from node ${mine + 1}`)
    await cluster.api('POST', '/api/topics', { name: 'later', origin_host: 'shop.example.com' })
    await page.getByRole('link', { name: 'later' }).waitFor()
    await page.unrouteAll()
    await says(page, `Live from node ${mine + 1}`)
})

test('the disk is full', async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'postoffice-ui-disk-'))
    atEnd(() => rmSync(folder, { recursive: true, force: true }))
    const { bavail, bsize } = statfsSync(folder)
    const free = bavail * bsize
    // Room for what others write meanwhile; the file below has twice that.
    const room = Math.floor(Math.min(2e9, free / 4))
    const { cluster } = await startCluster(1, [`--min-free-bytes=${free - room}`], true)
    const page = await open(t, cluster.nodes[0].url, '', { expected })
    const nearly = /^The disk of node 1 is nearly full/
    await health(page, nearly)
    execFileSync('fallocate', ['-l', String(2 * room), join(folder, 'full')])
    await health(page, /^Messages are refused.* because disk space has run out/)
    await says(page.locator('[data-kind=disk_full]'), 'Free or enlarge the disk.')
    rmSync(join(folder, 'full'))
    await health(page, nearly)
})
