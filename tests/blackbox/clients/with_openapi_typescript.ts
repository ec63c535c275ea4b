/* Uses the types of openapi-typescript through openapi-fetch. */
import createClient from 'openapi-fetch'
import type { paths } from './generated.js'

export async function use(baseUrl: string, target: string): Promise<unknown> {
    const client = createClient<paths>({ baseUrl })
    await client.POST('/api/topics', { body: { name: 'orders' } })
    const created = await client.POST('/api/publishers', {
        body: { topic: 'orders', target, guarantee: 'at_most_once', max_in_flight: 2 },
    })
    if (created.data === undefined) throw new Error(JSON.stringify(created.error))
    const changed = await client.PATCH('/api/publishers/{id}', {
        params: { path: { id: created.data.data.id } },
        body: { description: 'new' },
    })
    for (const [kind, id] of [['paid', 3], ['paid', 4], ['lost', 3]] as const) {
        await client.POST('/api/messages', {
            body: { topic: 'orders', payload: { customer: { id } }, attributes: { kind } },
        })
    }
    const found = await client.GET('/api/messages', {
        params: { query: { attr: { kind: 'paid' }, field: { '/customer/id': '3' } } },
    })
    return { changed: changed.data?.data, found: found.data?.data.map((each) => each.id) }
}
