/* Builds the web admin: `npm run build` writes dist/, which is committed and
 * embedded in the program.
 *
 * `npm start -- http://127.0.0.1:4000` serves it from src/ on port 4100, builds
 * it anew after each change, and passes everything else on to that node. */
import { build, context } from 'esbuild'
import { copyFile, mkdir, readFile, readdir, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { gzipSync } from 'node:zlib'

const here = import.meta.dirname
const dist = `${here}/dist`
const limitBytes = 180_000 // Of all files together, compressed.
const licensed = [
    'preact',
    '@preact/signals',
    '@preact/signals-core',
    'uplot',
    '@fontsource-variable/source-sans-3',
]
const options = {
    absWorkingDir: here,
    entryPoints: { app: 'src/main.tsx' },
    outdir: 'dist',
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
    external: ['*.woff2'],
    legalComments: 'none',
    charset: 'utf8',
    logLevel: 'warning',
}

async function copyFiles() {
    await mkdir(dist, { recursive: true })
    await copyFile(`${here}/src/index.html`, `${dist}/index.html`)
    await copyFile(`${here}/src/icon.svg`, `${dist}/icon.svg`)
    await copyFile(
        `${here}/node_modules/@fontsource-variable/source-sans-3/files/` +
            'source-sans-3-latin-wght-normal.woff2',
        `${dist}/source-sans-3.woff2`,
    )
    const texts = await Promise.all(
        licensed.map(async (name) => {
            const folder = `${here}/node_modules/${name}`
            const { version, license } = JSON.parse(
                await readFile(`${folder}/package.json`, 'utf8'),
            )
            const text = await readFile(`${folder}/LICENSE`, 'utf8')
            return `${name} ${version} (${license})\n\n${text.trim()}\n`
        }),
    )
    await writeFile(`${dist}/licences.txt`, texts.join(`\n${'-'.repeat(72)}\n\n`))
}

async function checkSize() {
    let total = 0
    for (const name of (await readdir(dist)).sort()) {
        const bytes = gzipSync(await readFile(`${dist}/${name}`), { level: 9 })
        total += bytes.length
        console.log(`${name.padEnd(24)} ${(bytes.length / 1000).toFixed(1)} kB`)
    }
    console.log(`${'in all, compressed'.padEnd(24)} ${(total / 1000).toFixed(1)} kB`)
    if (total > limitBytes) {
        throw new Error(`dist/ has ${total} bytes, ${limitBytes} are allowed`)
    }
}

/* Serves dist/, and passes what it does not have on to a node, whose pages are
 * answered with the index. */
function serve(node) {
    const types = {
        js: 'text/javascript',
        svg: 'image/svg+xml',
        css: 'text/css',
        woff2: 'font/woff2',
        txt: 'text/plain',
    }
    createServer(async (asked, answer) => {
        const path = new URL(asked.url, node).pathname
        const file = /^\/(app\.js|app\.css|icon\.svg|licences\.txt|source-sans-3\.woff2)$/
        const page = (asked.headers.accept ?? '').startsWith('text/html')
        const name = file.exec(path)?.[1] ?? (page ? 'index.html' : undefined)
        if (name !== undefined) {
            answer.setHeader('content-type', types[name.split('.').pop()] ?? 'text/html')
            answer.end(await readFile(`${dist}/${name}`))
            return
        }
        const passed = request(
            new URL(asked.url, node),
            {
                method: asked.method,
                headers: { ...asked.headers, host: new URL(node).host, origin: node },
            },
            (got) => {
                answer.writeHead(got.statusCode, got.headers)
                got.pipe(answer)
            },
        )
        passed.on('error', () => answer.destroy())
        asked.pipe(passed)
    }).listen(4100, '127.0.0.1', () => {
        console.log(`http://127.0.0.1:4100 shows ${node}`)
    })
}

await copyFiles()
if (process.argv[2] === '--serve') {
    const node = process.argv[3] ?? 'http://127.0.0.1:4000'
    await (await context({ ...options, sourcemap: 'inline' })).watch()
    serve(node)
} else {
    await build(options)
    await checkSize()
}
