/* The table that puts the node's sentences into the manual's words. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import test from 'node:test'
import { load } from './source.mjs'

const root = new URL('../..', import.meta.url).pathname
const read = (path) => readFileSync(root + path, 'utf8')
const { phrases: table, causes } = JSON.parse(read('ui/src/words/wording.json'))
const { reworded } = await load('words/wording.ts')

test('the node still says each phrase', () => {
    const source = ['http/json', 'http/routes', 'http/rules', 'src/api']
        .flatMap((folder) => readdirSync(root + folder).map((name) => read(`${folder}/${name}`)))
        .join('')
        .replace(/"[\s\\]+"/g, '')
    // A status or a full stop is added when the text is printed.
    assert.deepEqual(Object.keys({ ...table, ...causes }).filter((phrase) => !source.includes(phrase.replace(/[\d.]$/, ''))), [])
})

test('no phrase hides another, and rewording twice changes nothing more', () => {
    for (const [phrase, replacement] of Object.entries(table)) {
        assert.equal(reworded(phrase), replacement)
        assert.equal(reworded(replacement), replacement)
    }
})

test('the table of phrases does not grow', () => {
    assert.ok(Object.keys(table).length <= 83, 'word a new sentence well where it is made')
})
