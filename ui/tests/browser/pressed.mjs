/* Runs after the tests of shared.mjs, with the same folder in POSTOFFICE_PRESSED. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { buttons } from '../buttons.mjs'

test('each button was pressed by a test', () => {
    const { all, unpressed } = buttons(process.env.POSTOFFICE_PRESSED)
    assert.ok(all.length > 100, `only ${all.length} buttons are known`)
    assert.deepEqual(unpressed, [])
})
