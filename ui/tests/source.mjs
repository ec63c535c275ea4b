/* Loads TypeScript modules of src/ for a test. Node.js only strips types, so it cannot load
 * their JSX and parameter properties. */
import { build } from 'esbuild'

/** Loads modules, such as 'words/search.ts', as one, with all that they import. */
export async function load(...paths) {
    const contents = paths.map((path) => `export * from './${path}'`).join('\n')
    const { outputFiles } = await build({
        stdin: { contents, resolveDir: `${import.meta.dirname}/../src` },
        bundle: true,
        format: 'esm',
        write: false,
        logLevel: 'silent',
    })
    return import(`data:text/javascript;base64,${outputFiles[0].contents.toBase64()}`)
}
