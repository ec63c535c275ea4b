/* All tests that look at the shared cluster, in one process, so that it starts
 * once. The others have clusters of their own and run beside it:
 *
 *     node --test --test-concurrency=3 tests/browser/{shared,{access,outages,size}.test}.mjs */
import { readdirSync } from 'node:fs'

const alone = ['access.test.mjs', 'outages.test.mjs', 'size.test.mjs']
const files = readdirSync(new URL('.', import.meta.url)).filter((name) => name.endsWith('.test.mjs'))
for (const name of files.sort()) if (!alone.includes(name)) await import(`./${name}`)
