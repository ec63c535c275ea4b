/* Starts what the browser tests look at: nodes of a real cluster and a receiver
 * that answers as it is told. Everything listens on loopback and ends with the
 * process that started it. */
import { spawn } from 'node:child_process'
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createSocket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

export const program = process.env.POSTOFFICE_BINARY ?? join(import.meta.dirname, '../../build/postoffice')

// A node takes settings from its environment: not those of whoever runs tests.
const environment = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('POSTOFFICE_')),
)

// Ports above those of tests/blackbox and below those of outgoing connections, so
// that a node which is down for a moment finds its own free. A process takes
// blocks of them, and listens on the first of each as long as it lives.
const portsFrom = 32_000
const portsTo = 32_768
const blockSize = 32
let nextPort
let blockEnd

function listens(socket, port) {
    return new Promise((resolve) => {
        socket.once('error', () => resolve(false))
        socket.listen(port, '127.0.0.1', () => resolve(true))
    })
}

async function takeBlock() {
    for (let first = portsFrom; first < portsTo; first += blockSize) {
        const claim = createSocket().unref()
        if (await listens(claim, first)) return first
    }
    throw new Error('too many clusters of tests run at once')
}

export async function freePorts(count) {
    if (nextPort === undefined || nextPort + count > blockEnd) {
        nextPort = (await takeBlock()) + 1
        blockEnd = nextPort + blockSize - 1
    }
    return Array.from({ length: count }, () => nextPort++)
}

/** Longer than a page rests after slow answers, which a busy machine gives. */
export const defaultPatienceMs = 60_000

/** Asks until it is so, or fails after a while with what was last seen. */
export async function until(what, condition, patienceMs = defaultPatienceMs) {
    const end = Date.now() + patienceMs
    let last
    while (Date.now() < end) {
        try {
            last = await condition()
            if (last) return last
        } catch (thrown) {
            last = thrown
        }
        await sleep(50)
    }
    throw new Error(`not in time: ${what}; last: ${String(last)}`)
}

/** A receiver whose paths, or names, answer as told: `answer('/ledger', 503, 'text')`,
 * `answer('ledger.localhost', 503)`. `delayMs` or a promise `after` holds it back. */
export class Receiver {
    answers = new Map()
    got = []

    /** Port 80 makes short addresses, where one may use it. */
    async start(port = 0) {
        this.server = createServer((request, response) => {
            const parts = []
            request.on('data', (part) => parts.push(part))
            request.on('end', () => {
                const path = request.url.split('?')[0]
                const name = (request.headers.host ?? '').split(':')[0]
                const told = this.answers.get(path) ?? this.answers.get(name) ?? { status: 200 }
                const body = Buffer.concat(parts).toString()
                this.got.push({ path, headers: request.headers, body })
                const { status, text, headers, delayMs, after } =
                    typeof told === 'function' ? told(body, request.headers) : told
                const answer = () => {
                    response.writeHead(status, headers ?? {})
                    response.end(text ?? '')
                }
                if (after === undefined) setTimeout(answer, delayMs ?? 0)
                else void after.then(answer)
            })
        })
        this.server.keepAliveTimeout = 60_000
        await new Promise((done) => {
            this.server.once('error', () => this.server.listen(0, '127.0.0.1'))
            this.server.once('listening', done)
            this.server.listen(port, '127.0.0.1')
        })
        this.port = this.server.address().port
        this.url = `http://127.0.0.1:${this.port}`
        return this
    }

    answer(path, status, text = '', more = {}) {
        this.answers.set(path, { status, text, ...more })
    }

    stop() {
        this.server.closeAllConnections()
        this.server.close()
    }
}

/** A cluster: `nodes[0].url`, `kill(1)`, `start(1)`, `api('GET', '/api/…')`. */
export class Cluster {
    /** Unless `onDisk`, nodes have small log segments, in memory, and are slow to elect. */
    constructor(count = 3, settings = [], onDisk = 'POSTOFFICE_TEST_DEFAULTS' in process.env) {
        this.count = count
        this.settings = onDisk ? settings : ['--election-timeout-ms=3000', ...settings]
        this.environment = onDisk ? environment : { ...environment, POSTOFFICE_TEST_SEGMENT_BYTES: '4MiB' }
        const memory = onDisk ? undefined : process.env.POSTOFFICE_TEST_DATA
        this.directory = mkdtempSync(join(memory ?? tmpdir(), 'postoffice-ui-'))
        this.nodes = []
    }

    async start() {
        const ports = await freePorts(2 * this.count)
        const secret = join(this.directory, 'secret')
        writeFileSync(secret, 'a secret of the browser tests, long enough\n', { mode: 0o600 })
        this.nodes = Array.from({ length: this.count }, (_, index) => ({
            id: index + 1,
            url: `http://127.0.0.1:${ports[2 * index]}`,
            listen: `127.0.0.1:${ports[2 * index]}`,
            raft: `127.0.0.1:${ports[2 * index + 1]}`,
            log: join(this.directory, `node-${index + 1}.log`),
        }))
        this.members = this.nodes.map((node) => `${node.id}=${node.raft}`).join()
        this.secret = secret
        for (const index of this.nodes.keys()) this.run(index)
        await this.ready()
        return this
    }

    /** Adds a node, which joins by itself. Gives its index. */
    async join() {
        const [port, raftPort] = await freePorts(2)
        const id = this.nodes.length + 1
        this.nodes.push({
            id,
            url: `http://127.0.0.1:${port}`,
            listen: `127.0.0.1:${port}`,
            raft: `127.0.0.1:${raftPort}`,
            log: join(this.directory, `node-${id}.log`),
            joins: `--join=${this.nodes[0].url}`,
        })
        this.run(id - 1)
        return id - 1
    }

    /** Starts a node, or starts it again. */
    run(index) {
        const node = this.nodes[index]
        const log = openSync(node.log, 'a')
        node.process = spawn(
            program,
            [
                'serve',
                `--listen=${node.listen}`,
                `--raft-listen=${node.raft}`,
                `--data-dir=${join(this.directory, `node-${node.id}`)}`,
                `--node-id=${node.id}`,
                node.joins ?? `--initial-cluster=${this.members}`,
                `--cluster-secret-file=${this.secret}`,
                '--log-format=text',
                '--shutdown-delay-seconds=0',
                '--customer-allow=127.0.0.0/8',
                ...this.settings,
            ],
            { stdio: ['ignore', log, log], env: this.environment },
        )
    }

    async ready(indexes = [...this.nodes.keys()]) {
        await Promise.all(
            indexes.map((index) =>
                until(`node ${index + 1} is ready`, async () => {
                    const node = this.nodes[index]
                    if (node.process.exitCode !== null) {
                        throw new Error(readFileSync(node.log, 'utf8').slice(-2000))
                    }
                    return (await fetch(`${node.url}/readyz/write`)).ok
                }),
            ),
        )
    }

    ended(index) {
        const { process: child } = this.nodes[index]
        return child.exitCode !== null || child.signalCode !== null
    }

    async kill(index) {
        const { process: child } = this.nodes[index]
        if (this.ended(index)) return
        const gone = new Promise((done) => child.once('exit', done))
        child.kill('SIGKILL')
        await gone
    }

    /** The index of the leader. */
    async leader(from = 0) {
        return until('a node leads', async () => {
            const { leader } = await this.api('GET', '/api/cluster', undefined, from)
            return leader === null ? undefined : { index: leader - 1 }
        }).then(({ index }) => index)
    }

    async api(method, path, body, index = 0) {
        const answer = await fetch(this.nodes[index].url + path, {
            method,
            headers: {
                ...(body === undefined ? {} : { 'content-type': 'application/json' }),
                ...(this.token === undefined ? {} : { authorization: `Bearer ${this.token}` }),
            },
            body: typeof body === 'string' || body === undefined ? body : JSON.stringify(body),
        })
        const text = await answer.text()
        if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`)
        const read = text === '' ? undefined : JSON.parse(text)
        // Tests create tokens before their topics, and publishers that delete. Both earn a warning.
        if (path === '/api/tokens' || body?.delete_when !== undefined) delete read.warnings
        // One object comes alone in its `data`; lists have more beside it.
        const alone = Object.keys(read ?? {}).length === 1 && !Array.isArray(read.data)
        return alone ? (read.data ?? read) : read
    }

    async stop() {
        for (const { process: child, log } of this.nodes) {
            const how = child.exitCode ?? child.signalCode
            if (how !== null && how !== 'SIGKILL') {
                console.error(`a node ended with ${how}:\n${readFileSync(log, 'utf8').slice(-5000)}`)
            }
        }
        await Promise.all(this.nodes.map((_, index) => this.kill(index)))
        if (process.env.POSTOFFICE_KEEP !== '1') rmSync(this.directory, { recursive: true, force: true })
    }
}
