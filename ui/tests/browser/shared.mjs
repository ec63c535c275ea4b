/* Runs a third of the tests that look at the shared cluster in one process, so that the cluster
 * starts once for them. The tests mostly wait, so the thirds run at once, and beside them the
 * tests that have clusters of their own:
 *
 *     node --test --test-concurrency=4 tests/browser/{?-of-3,{access,outages,size}.test}.mjs */
import { readdirSync } from 'node:fs'
import { markButtons, savePressed } from '../buttons.mjs'

const alone = ['access.test.mjs', 'outages.test.mjs', 'size.test.mjs']

/** These letters give thirds that take about equally long. */
const thirdOf = (name) => (name < 'm' ? 1 : name < 's' ? 2 : 3)

export async function runThird(third) {
    const imports = readdirSync(new URL('.', import.meta.url))
        .filter((name) => name.endsWith('.test.mjs') && !alone.includes(name) && thirdOf(name) === third)
        .sort()
        .map((name) => `import ${JSON.stringify(new URL(name, import.meta.url))};`)

    // Otherwise the script that is shipped runs, as it always does for the tests that are alone.
    const folder = process.env.POSTOFFICE_PRESSED
    if (folder !== undefined) {
        await markButtons()
        process.on('exit', () => savePressed(folder))
    }

    // One import, so that all tests are known at once. Node runs the last hook of world.mjs when it has
    // no test left, which under --test-name-pattern is after the first file: nothing would end the cluster.
    await import(`data:text/javascript,${encodeURIComponent(imports.join(''))}`)
}
