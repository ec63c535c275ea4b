/* Finds the buttons in src/ that no test has pressed. For that, pages get a script that is built
 * from src/ with marked-jsx.mjs, in place of the one in the program. */
import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { build } from 'esbuild'

const ui = new URL('..', import.meta.url).pathname
const pressed = new Set()
let script

/** Makes pages that are opened from now on tell what is pressed. */
export async function markButtons() {
    const { outputFiles } = await build({
        absWorkingDir: ui,
        entryPoints: ['src/main.tsx'],
        bundle: true,
        minify: true,
        format: 'esm',
        jsxDev: true,
        alias: { 'preact/jsx-dev-runtime': './tests/marked-jsx.mjs' },
        loader: { '.css': 'empty' },
        write: false,
    })
    script = outputFiles[0].contents.toBase64()
}

export async function watchButtons(page) {
    if (script === undefined) return
    page.on('console', (message) => {
        if (message.text().startsWith('pressed ')) pressed.add(message.text().slice('pressed '.length))
    })
    // page.route() would slow down all other requests.
    const session = await page.context().newCDPSession(page)
    const responseHeaders = [{ name: 'content-type', value: 'text/javascript' }]
    session.on('Fetch.requestPaused', ({ requestId }) => {
        // It fails if the page was closed meanwhile.
        session.send('Fetch.fulfillRequest', { requestId, responseCode: 200, responseHeaders, body: script }).catch(() => {})
    })
    await session.send('Fetch.enable', { patterns: [{ urlPattern: '*/app.js*' }] })
}

/** Adds a file to `folder` with what was pressed in this process. */
export function savePressed(folder) {
    writeFileSync(`${folder}/${process.pid}`, JSON.stringify([...pressed]))
}

/** Returns the places of all buttons, such as src/keys.tsx:100, and of those that no file in `folder` has. */
export function buttons(folder) {
    const saved = readdirSync(folder).flatMap((name) => JSON.parse(readFileSync(`${folder}/${name}`, 'utf8')))
    const all = globSync('src/**/*.tsx', { cwd: ui }).sort().flatMap((path) => {
        const text = readFileSync(ui + path, 'utf8')
        // In useState<Copy>, the name is a type.
        const found = text.matchAll(/(?<!\buse\w+)<(button|ActionButton|ActionDialog|Copy)\b|<a\s[^>]*class="button/g)
        return [...found].map(({ index }) => `${path}:${text.slice(0, index).split('\n').length}`)
    })
    return { all, unpressed: all.filter((one) => !saved.includes(one)) }
}
