/* The API's names do not show where the forms have words of their own. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import { load } from './source.mjs'

const { publisherOptions, topicOptions } = await load('pages/options.ts')
const description = JSON.parse(readFileSync(new URL('../openapi.json', import.meta.url)))
const apiName = /[a-z]_[a-z\d]/

test('no option or choice keeps its name in a sentence, a change or the history', async () => {
    const { nodeTerms } = await load('words/portal.ts')
    const { inWords } = await load('words/difference.ts')
    const { detailOf } = await load('words/happened.ts')
    for (const [type, options] of Object.entries({ publisher: publisherOptions, topic: topicOptions })) {
        for (const { name, choices = [['']] } of options) {
            assert.doesNotMatch(detailOf({ type, action: 'changed', detail: `name, ${name}` }), apiName)
            for (const [value] of choices) {
                assert.doesNotMatch(nodeTerms(`Raise ${name}, or choose ${value}.`), apiName)
                assert.doesNotMatch(Object.values(inWords({ name, before: value, after: '' }, options)).join(), apiName)
            }
        }
    }
    assert.deepEqual(inWords({ name: 'inbox', before: 'stripe', after: '' }, topicOptions), { name: 'Accepts webhooks from', before: 'Stripe', after: 'Nobody' })
    assert.equal(detailOf({ action: 'paused', detail: 'requested' }), '')
})

test('each class of errors has words', async () => {
    const { outcome } = await load('words/answer.ts')
    const classes = Object.values(description.components.schemas).find((one) => one.enum?.includes('http_4xx')).enum
    for (const kind of classes.filter((one) => one !== null)) assert.match(outcome(null, kind)[0], /^[A-Z]/)
})

test('a pause without a reason shows none', async () => {
    const { diagnosisOf } = await load('words/reason.ts')
    const shown = (detail) => diagnosisOf({ diagnosis: { cause: 'paused', text: '', advice: '', detail } }).detail
    assert.deepEqual(['requested', 'lunch'].map(shown), [null, 'lunch'])
})

test('a duration that is read leads to a valid time', async () => {
    const { readAgo } = await load('words/when.ts')
    for (let digits = 1; digits < 30; digits++) assert.match(new Date(Date.now() + (readAgo(`${'9'.repeat(digits)}d`) ?? 0)).toISOString(), /^\d{4}-/)
})

test('an error of a field has a subject', async () => {
    const { problemOf } = await load('api/problem.ts')
    const body = { detail: 'name: has already been taken', errors: [{ pointer: '/name', detail: 'has already been taken' }] }
    assert.equal(problemOf(409, JSON.stringify(body)).faults[0].detail, 'It has already been taken.')
})

test('only what this form may have saved is its own change', async () => {
    const { isOwnChange } = await load('words/difference.ts')
    const began = { name: 'a', max_attempts: 1, backlog: 0 }
    const isOwn = (changes, unsure) => isOwnChange(publisherOptions, began, { ...began, backlog: 7, ...changes }, { name: 'b' }, unsure)
    assert.deepEqual([isOwn({ name: 'b' }, []), isOwn({ name: 'c' }, ['name']), isOwn({}, ['bearer_token'])], [true, true, true])
    assert.deepEqual([isOwn({ name: 'c' }, []), isOwn({ name: 'b', max_attempts: 2 }, ['name']), isOwn({}, [])], [false, false, false])
})

test('the API page finds publishing by "send", and knows the response of each route', async () => {
    const { findRoutes, responsesOf, routesOf } = await load('words/reference.ts')
    const routes = routesOf(description)
    const publish = Object.values(findRoutes(description, routes, 'send message')).flat().find((one) => one.operation.operationId === 'publishMessage')
    assert.ok(responsesOf(description, publish)[0].fields.some(([name]) => /\bid$/.test(name)))
    for (const route of routes) assert.ok(responsesOf(description, route).length > 0, route.path)
})
