/* Loads TypeScript modules of src/ for a test: Node.js 18 reads JavaScript only. */
import { build } from 'esbuild'

const here = new URL('.', import.meta.url).pathname

/** Loads modules, such as 'words/search.ts', as one, with all that they import. */
export async function load(...paths) {
    const contents = paths.map((path) => `export * from './${path}'`).join('\n')
    const { outputFiles } = await build({
        stdin: { contents, resolveDir: `${here}../src` },
        bundle: true,
        format: 'esm',
        write: false,
        target: 'node18',
        logLevel: 'silent',
    })
    return import(`data:text/javascript;base64,${Buffer.from(outputFiles[0].text).toString('base64')}`)
}
