/* The last test of shared.mjs. */
import assert from 'node:assert/strict'
import test from 'node:test'
import { buttons } from '../buttons.mjs'
import { failed } from '../world.mjs'

test('each button was pressed by a test', (t) => {
    const { all, unpressed } = buttons()
    assert.ok(all.length > 100, `only ${all.length} buttons are known`)
    // A test that has failed may not have reached its buttons, and fails the run itself.
    if (failed.length > 0) t.diagnostic(`not pressed: ${unpressed.join(' ')}`)
    else assert.deepEqual(unpressed, [])
})
