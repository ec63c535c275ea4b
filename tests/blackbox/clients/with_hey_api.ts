/* Uses the client of Hey API. Its zod schemas check each request and each answer. */
import { client } from './generated/client.gen.js'
import * as api from './generated/sdk.gen.js'
import { zPublisherChange, zPublisherCreate } from './generated/zod.gen.js'

export async function use(baseUrl: string, target: string): Promise<unknown> {
    const throwOnError = true
    client.setConfig({ baseUrl })
    await api.createTopic({ throwOnError, body: { name: 'orders' } })
    zPublisherCreate.parse({ topic: 'orders', type: 'pubsub', target: 'projects/shop/topics/out' })
    const created = await api.createPublisher({
        throwOnError,
        body: { topic: 'orders', target, guarantee: 'at_most_once', max_in_flight: 2 },
    })
    const changed = await api.changePublisher({
        throwOnError,
        path: { id: created.data.data.id },
        body: zPublisherChange.parse({ description: 'new' }),
    })
    for (const [kind, id] of [['paid', 3], ['paid', 4], ['lost', 3]] as const) {
        await api.publishMessage({
            throwOnError,
            body: { topic: 'orders', payload: { customer: { id } }, attributes: { kind } },
        })
    }
    const found = await api.searchMessages({
        throwOnError,
        query: { attr: { kind: 'paid' }, field: { '/customer/id': '3' } },
    })
    return { changed: changed.data.data, found: found.data.data.map((each) => each.id) }
}
