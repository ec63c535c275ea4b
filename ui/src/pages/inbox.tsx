/* A topic's inbox: where senders post, and what it has refused. */
import type { Refusal, Topic } from '../api/schema.ts'
import { Copy } from '../parts/action.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { useResource } from '../state/resource.ts'
import { wholeAddress } from '../state/route.ts'
import { inboxTrouble } from '../words/inbox.ts'
import { bytes, count, counted } from '../words/number.ts'
import { inboxKinds } from './options.ts'

function Refusals({ of: refusals }: { of: Refusal[] }) {
    if (refusals.length === 0) return <p class="soft">No incoming webhooks have been refused since this node started.</p>
    return (
        <Table
            label="Refused requests"
            kind="stack"
            live
            items={refusals}
            id={(one) => [one.node, one.status, one.reason, ...one.headers].join(' ')}
            head={
                <>
                    <th scope="col" class="most">
                        Why
                    </th>
                    <th scope="col" class="number">
                        Requests
                    </th>
                    <th scope="col" class="number">
                        Node
                    </th>
                    <th scope="col">Last</th>
                </>
            }
            row={(one) => (
                <>
                    <td class="wide">
                        <b>{one.status}</b> {one.reason}
                        <span class="why">
                            {bytes(one.body_bytes)} with <bdi>{one.headers.join(', ')}</bdi>
                        </span>
                    </td>
                    <td class="number" data-name="Requests">
                        {count(one.count)}
                    </td>
                    <td class="number" data-name="Node">
                        {one.node}
                    </td>
                    <td data-name="Last">
                        <Time at={one.last_at} />
                    </td>
                </>
            )}
        />
    )
}

export function Inbox({ topic }: { topic: Topic }) {
    const name = encodeURIComponent(topic.name)
    const refusals = useResource<{ data: Refusal[] }>(`api/topics/${name}/refusals`, {}, { poll: true })
    const address = wholeAddress(`in/${name}`)
    const requests = topic.inbox_requests
    return (
        <>
            <section aria-labelledby="inbox">
                <div class="head">
                    <h2 id="inbox">Inbox</h2>
                </div>
                {inboxTrouble(topic) === undefined ? null : (
                    <p class="notice" role="status">
                        {inboxTrouble(topic)}
                    </p>
                )}
                <dl class="facts">
                    <dt>Accepts webhooks from</dt>
                    <dd>{inboxKinds.find(([kind]) => kind === topic.inbox)?.[1]}</dd>
                    <dt>Address</dt>
                    <dd>
                        <code>{address}</code> <Copy text={address}>Copy</Copy>
                    </dd>
                    {topic.inbox !== 'token' ? null : (
                        <>
                            <dt>The sender needs</dt>
                            <dd>
                                A token that may publish to this topic, in{' '}
                                <code>{topic.inbox_auth_header ?? 'Authorization: Bearer'}</code> or as{' '}
                                <code>?token=</code>
                            </dd>
                        </>
                    )}
                    {requests == null ? null : (
                        <>
                            <dt>Since the leader’s start</dt>
                            <dd>
                                {count(requests.stored)} stored, {count(requests.repeated)} duplicates,{' '}
                                {count(requests.refused)} refused
                                {topic.inbox_key == null ? '' : `, ${count(requests.without_key)} stored without a key`}
                            </dd>
                        </>
                    )}
                    {topic.inbox_id === null ? null : (
                        <>
                            <dt>Id of a webhook</dt>
                            <dd>
                                <code>{topic.inbox_id}</code>
                            </dd>
                        </>
                    )}
                    {topic.inbox_key == null ? null : (
                        <>
                            <dt>Ordering key</dt>
                            <dd>
                                <code>{topic.inbox_key}</code>
                            </dd>
                        </>
                    )}
                    {topic.inbox_delay_seconds == null ? null : (
                        <>
                            <dt>Delay</dt>
                            <dd>{counted(topic.inbox_delay_seconds, 'second')}</dd>
                        </>
                    )}
                    {topic.inbox_headers.length === 0 ? null : (
                        <>
                            <dt>Also keeps headers</dt>
                            <dd>
                                <code>{topic.inbox_headers.join(' ')}</code>
                            </dd>
                        </>
                    )}
                </dl>
            </section>
            <section aria-labelledby="refused">
                <div class="head">
                    <h2 id="refused">Refused requests</h2>
                </div>
                <Loaded of={refusals}>{(found) => <Refusals of={found.data} />}</Loaded>
            </section>
        </>
    )
}
