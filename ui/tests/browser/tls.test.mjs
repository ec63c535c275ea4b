/* Signing in over TLS, and behind the manual's proxy for single sign-on. */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { Cluster, freePorts, program, Receiver, until } from '../cluster.mjs'
import { atEnd, once, open, press, says } from '../world.mjs'

/** The browser cannot know the certificate. The proxy verifies it. */
const selfSigned = { ignoreHTTPSErrors: true }

const secured = once(async () => {
    const folder = mkdtempSync(join(tmpdir(), 'postoffice-ui-tls-'))
    atEnd(() => rmSync(folder, { recursive: true, force: true }))
    const [certificate, key, tokens] = ['certificate', 'key', 'tokens'].map((name) => join(folder, name))
    const names = ['-subj', '/CN=127.0.0.1', '-addext', 'subjectAltName=IP:127.0.0.1,DNS:127.0.0.1']
    execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...names, '-out', certificate, '-keyout', key], { stdio: 'ignore' })
    const [token] = /po_[\w-]+/.exec(execFileSync(program, ['token', 'create', '--name=team', '--role=admin', `--file=${tokens}`], { stdio: 'pipe' }))
    const cluster = new Cluster(1, [`--tls-cert=${certificate}`, `--tls-key=${key}`, `--api-tokens-file=${tokens}`])
    atEnd(() => cluster.stop())
    cluster.ready = () => until('it leads', () => readFileSync(cluster.nodes[0].log, 'utf8').includes('delivering'))
    await cluster.start()
    return { folder, certificate, key, token, address: cluster.nodes[0].listen }
})

/** Shows that a change and the stream of events get through. */
async function createTopic(page, name) {
    await says(page, 'Live from node 1')
    await page.getByLabel('Name', { exact: true }).fill(name)
    await press(page, 'Create topic')
    await page.getByRole('heading', { name, level: 1 }).waitFor()
}

test('signing in over TLS gives a secure cookie, which signing out deletes', async (t) => {
    const { token, address } = await secured()
    const page = await open(t, `https://${address}`, 'topics/new', selfSigned)
    await page.getByLabel('Token').fill(token)
    await press(page, 'Sign in')
    await createTopic(page, 'secured')
    const cookies = await page.context().cookies()
    assert.deepEqual(cookies.map(({ secure, httpOnly, sameSite }) => [secure, httpOnly, sameSite]), [[true, true, 'Strict']])
    await press(page, 'Sign out')
    await page.getByRole('button', { name: 'Sign in' }).waitFor()
    assert.deepEqual(await page.context().cookies(), [])
})

test('behind the manual’s proxy, people need no token while they are signed in there', async (t) => {
    const { folder, certificate, key, token, address } = await secured()
    const service = await new Receiver().start()
    atEnd(() => service.stop())
    service.answer('/oauth2/auth', 202)
    const manual = readFileSync(new URL('../../../docs/security.md', import.meta.url), 'utf8')
    const locations = /### Single sign-on[^]*?```nginx\n([^]*?)```/
        .exec(manual)[1]
        .replace('node1.example:4000', address)
        .replace('/etc/postoffice/ca.pem', certificate)
        .replace('TOKEN', token)
        .replace('http://127.0.0.1:4180', service.url)
    const [port] = await freePorts(1)
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')
    const server = `server { listen 127.0.0.1:${port} ssl; ssl_certificate ${certificate}; ssl_certificate_key ${key}; ${locations} }`
    writeFileSync(join(folder, 'nginx.conf'), `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths} ${server} }`)
    const env = { PATH: `${process.env.PATH}:/usr/sbin` }
    const proxy = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'log'], { stdio: 'ignore', env })
    atEnd(() => proxy.kill('SIGKILL'))
    await until('nginx listens', () => existsSync(join(folder, 'pid')))

    const page = await open(t, `https://127.0.0.1:${port}`, 'topics/new', { ...selfSigned, expected: [/status of 401/] })
    await createTopic(page, 'proxied')
    await press(page, 'Audit', 'link')
    await says(page.getByRole('row', { name: 'topic/proxied' }), 'team')
    assert.deepEqual(await page.context().cookies(), [])
    service.answer('/oauth2/auth', 401)
    await page.getByRole('dialog', { name: 'Sign in again' }).waitFor()
    service.answer('/oauth2/auth', 202)
    await page.reload()
    await says(page, 'topic/proxied')
})
