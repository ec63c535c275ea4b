/* All tests that look at the shared cluster, in one process, so that it starts
 * once. The others have clusters of their own and run beside it:
 *
 *     node --test --test-concurrency=3 tests/browser/{shared,{access,outages,size}.test}.mjs */
import { readdirSync } from 'node:fs'
import { markButtons } from '../buttons.mjs'

const alone = ['access.test.mjs', 'outages.test.mjs', 'size.test.mjs']
const files = readdirSync(new URL('.', import.meta.url)).filter((name) => name.endsWith('.test.mjs'))
const imports = files
    .filter((name) => !alone.includes(name))
    .sort()
    .map((name) => `import ${JSON.stringify(new URL(name, import.meta.url))};`)

// Each night the script that is shipped runs instead. The tests that are alone always have that one.
if (!('POSTOFFICE_TEST_DEFAULTS' in process.env)) {
    await markButtons()
    imports.push(`import ${JSON.stringify(new URL('pressed.mjs', import.meta.url))};`)
}

// One import, so that all tests are known at once. Node runs the last hook of world.mjs when it has
// no test left, which under --test-name-pattern is after the first file: nothing would end the cluster.
await import(`data:text/javascript,${encodeURIComponent(imports.join(''))}`)
