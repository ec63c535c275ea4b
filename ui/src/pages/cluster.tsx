/* The nodes: who leads, who is missing, who falls behind. */
import { useState } from 'preact/hooks'
import { Add, Backup, Remove, Transfer } from '../actions/members.tsx'
import type { Cluster, Member, Page } from '../api/schema.ts'
import { Loaded } from '../parts/loaded.tsx'
import { State } from '../parts/mark.tsx'
import { NodeLink } from '../parts/node-link.tsx'
import { Age, Time } from '../parts/time.tsx'
import { now, zone } from '../state/clock.ts'
import { useCluster } from '../state/overall.ts'
import { useResource } from '../state/resource.ts'
import { may } from '../state/session.ts'
import { duration } from '../words/duration.ts'
import type { Happened } from '../words/happened.ts'
import { isOutside } from '../words/health.ts'
import { clusterSentence, copied, partOf } from '../words/members.ts'
import { bytes, count, counted } from '../words/number.ts'
import { list } from '../words/sentence.ts'

const leadersShown = 10

/** How far the copy is that it gets. */
function Copying(props: { member: Member }) {
    const { progress } = props.member
    if (progress === null) return null
    return (
        <span class="why">
            <progress
                aria-label={`Copy for node ${props.member.id}`}
                value={Math.min(progress.bytes, progress.of)}
                max={progress.of}
            />
            {copied(progress)}
        </span>
    )
}

function Row(props: { member: Member; cluster: Cluster; onRemove: (() => void) | undefined }) {
    const { member, cluster } = props
    const part = partOf(member, cluster.leader !== null)
    const { disk } = member
    const used = disk === null ? 0 : disk.total - disk.free
    const address = member.url ?? member.raft
    const missing = member.state === 'unreachable'
    return (
        <tr>
            <td>
                <State mark={part.mark} tone={part.tone}>
                    {part.word}
                </State>
                {member.unreachable_since == null ? null : (
                    <span class="why">
                        for <Age at={member.unreachable_since} />
                    </span>
                )}
            </td>
            <td class="wide">
                <b>Node {member.id}</b>{' '}
                <span class="soft">
                    <bdi>{member.id === cluster.node ? address : <NodeLink member={member}>{address}</NodeLink>}</bdi>
                    {member.id === cluster.node ? ', serves this page' : ''}
                </span>
                {part.why === '' ? null : <span class="why">{part.why}</span>}
                <Copying member={member} />
            </td>
            <td class="number" data-name="Behind">
                {member.state === 'leader' || member.lag === null
                    ? null
                    : member.lag === 0
                      ? 'nothing'
                      : counted(member.lag, 'entry', 'entries')}
            </td>
            <td class="number" data-name="Store">
                {member.store_bytes == null ? null : bytes(member.store_bytes)}
            </td>
            <td class="number" data-name="Disk">
                {disk === null ? null : (
                    <span class="gauge">
                        <meter
                            aria-label={`Disk of node ${member.id}`}
                            value={used}
                            max={disk.total}
                            high={Math.max(0, disk.total - 2 * disk.reserve)}
                        />
                        <small>{bytes(disk.free)} free</small>
                    </span>
                )}
            </td>
            <td class="number" data-name="Fsync time">
                {missing || member.sync_ms == null ? null : duration(member.sync_ms)}
            </td>
            <td class="number" data-name="Uptime">
                <Age at={missing ? null : member.started_at} />
            </td>
            {props.onRemove === undefined ? null : (
                <td class="number">
                    <button
                        type="button"
                        class="plain"
                        aria-label={`Remove node ${member.id}`}
                        onClick={props.onRemove}
                    >
                        Remove…
                    </button>
                </td>
            )}
        </tr>
    )
}

/** The store against --max-store-bytes, which it can reach long before a disk is full. */
function StoreLimit(props: { cluster: Cluster }) {
    const { store_used_bytes: used, store_limit_bytes: limit, retention_seconds: kept, retention_min_seconds: minimum, compression } = props.cluster
    if (used === undefined || limit === undefined) return null
    const space = limit * 0.9
    const warning = space * (minimum === undefined ? 0.75 : 0.9) // The marks of the problem disk_low.
    return (
        <section aria-labelledby="store">
            <div class="head">
                <h2 id="store">Store</h2>
            </div>
            <meter aria-label="Use of the store's limit" value={used} max={limit} high={warning} />
            <p class="soft">
                The store uses {bytes(used)} of its limit of {bytes(limit)}. Messages are refused from {bytes(space)} on, or
                earlier if the disks are full. The largest topic is refused first.
            </p>
            {kept === undefined ? null : <p class="soft">Replays reach back {duration(kept * 1000)}, unless a topic has its own retention.</p>}
            {compression === undefined ? null : (
                <p class="soft">
                    Compression saves {bytes(compression.saved_bytes)}.{' '}
                    {compression.enabled
                        ? `It has ${counted(compression.waiting_messages, 'message')} left to compress.`
                        : 'It is off on this node.'}{' '}
                    The sizes and quotas of topics count bytes before compression.
                </p>
            )}
        </section>
    )
}

function Secrets(props: { cluster: Cluster }) {
    const { secrets, members } = props.cluster
    if (secrets === undefined) return null
    const others = members.filter((member) => member.url !== null && (member.secrets_key ?? null) !== secrets.key)
    return (
        <section aria-labelledby="secrets">
            <div class="head">
                <h2 id="secrets">Stored secrets</h2>
            </div>
            <dl class="facts">
                <dt>Id of the key</dt>
                <dd>{secrets.key === null ? 'none: secrets are stored in plain text' : <code>{secrets.key}</code>}</dd>
                <dt>Still to convert</dt>
                <dd>{counted(secrets.waiting_records, 'record')}</dd>
            </dl>
            {others.map((member) => (
                <p class="soft" key={member.id}>
                    The first key of node {member.id} is <code>{member.secrets_key ?? 'none'}</code>.
                </p>
            ))}
            {others.length === 0 ? null : <p class="soft">The key changes when all nodes have the same first key.</p>}
        </section>
    )
}

function Leaders() {
    const history = useResource<Page<Happened>>('api/history', { type: 'leader', limit: leadersShown }, {
        on: ['leader'],
    })
    return (
        <section aria-labelledby="leaders">
            <div class="head">
                <h2 id="leaders">Leaders in the last 30 days</h2>
                {history.data.value?.next_cursor == null ? null : <span class="soft">the last {leadersShown}</span>}
            </div>
            <Loaded of={history}>
                {(page) => (
                    <table class="plain-rows">
                        <tbody>
                            {page.data.map((one) => (
                                <tr key={one.id}>
                                    <td class="when soft">
                                        <Time at={one.at} />
                                    </td>
                                    <td>Node {one.node}</td>
                                    <td class="number soft">
                                        <bdi>{one.detail}</bdi>
                                    </td>
                                </tr>
                            ))}
                        </tbody>
                    </table>
                )}
            </Loaded>
        </section>
    )
}

type Doing = 'transfer' | 'add' | 'backup' | Member

/** What an admin, or who operates, may do here. */
function Actions(props: { cluster: Cluster; onChoose: (what: Doing) => void }) {
    const { cluster, onChoose } = props
    const offered: [Doing, string, boolean][] = [
        [
            'transfer',
            'Transfer leadership…',
            may('operate') &&
                cluster.leader !== null &&
                cluster.members.some(
                    (member) => member.state === 'follower' && member.role === 'voter',
                ),
        ],
        ['add', 'Add a node…', may('admin') && cluster.leader !== null],
        ['backup', 'Download a backup…', may('admin') && !isOutside(cluster)],
    ]
    return (
        <div class="actions">
            {offered
                .filter(([, , offers]) => offers)
                .map(([what, words]) => (
                    <button
                        type="button"
                        key={words}
                        onClick={() => {
                            onChoose(what)
                        }}
                    >
                        {words}
                    </button>
                ))}
        </div>
    )
}

function Chosen(props: { doing: Doing; cluster: Cluster; onClose: () => void; onDone: () => void }) {
    const { doing, ...rest } = props
    if (doing === 'transfer') return <Transfer {...rest} />
    if (doing === 'add') return <Add {...rest} />
    if (doing === 'backup') return <Backup node={props.cluster.node} onClose={props.onClose} />
    return <Remove member={doing} {...rest} />
}

export function ClusterPage() {
    const found = useCluster()
    const [doing, setDoing] = useState<Doing | undefined>()
    const close = (): void => {
        setDoing(undefined)
    }
    const seen = found.data.value
    const removable =
        may('admin') &&
        seen?.leader != null &&
        seen.members.filter((member) => member.role === 'voter').length > 1
    return (
        <>
            <div class="head">
                <h1 tabIndex={-1}>Cluster</h1>
                {seen === undefined ? null : <Actions cluster={seen} onChoose={setDoing} />}
            </div>
            <Loaded of={found}>
                {(cluster) => {
                    const versions = [
                        ...new Set(cluster.members.map((member) => member.version).filter(Boolean)),
                    ]
                    const hashes = new Set(cluster.members.map((member) => member.state_hash))
                    return (
                        <>
                            <p class="lead">{clusterSentence(cluster, now.value, zone.value)}</p>
                            <section aria-label="Nodes">
                                <table class="stack">
                                    <thead>
                                        <tr>
                                            <th scope="col">Role</th>
                                            <th scope="col" class="most">
                                                Node
                                            </th>
                                            {['Behind', 'Store', 'Disk', 'Fsync time', 'Uptime'].map((name) => (
                                                <th scope="col" class="number" key={name}>
                                                    {name}
                                                </th>
                                            ))}
                                            {removable ? (
                                                <th scope="col">
                                                    <span class="hidden">Remove</span>
                                                </th>
                                            ) : null}
                                        </tr>
                                    </thead>
                                    <tbody>
                                        {cluster.members.map((member) => (
                                            <Row
                                                key={member.id}
                                                member={member}
                                                cluster={cluster}
                                                onRemove={
                                                    removable
                                                        ? () => {
                                                              setDoing(member)
                                                          }
                                                        : undefined
                                                }
                                            />
                                        ))}
                                    </tbody>
                                </table>
                                <p class="soft">
                                    {hashes.size === 1 && cluster.members.length > 1
                                        ? 'All nodes have identical data. '
                                        : ''}
                                    {versions.length === 1
                                        ? `All nodes run version ${versions[0] ?? ''}.`
                                        : `The nodes run versions ${list(versions.map(String))}.`}
                                    {cluster.level_held
                                        ? ' New features are held back until the topic postoffice.hold-level is deleted.'
                                        : ''}
                                </p>
                            </section>
                            <StoreLimit cluster={cluster} />
                            <Secrets cluster={cluster} />
                            <div class="two">
                                <Leaders />
                                <section aria-labelledby="log">
                                    <div class="head">
                                        <h2 id="log">Replicated log</h2>
                                    </div>
                                    <dl class="facts">
                                        <dt>Term</dt>
                                        <dd>{count(cluster.term)}</dd>
                                        <dt>Committed</dt>
                                        <dd>entry {count(cluster.commit_index)}</dd>
                                        <dt>Feature level</dt>
                                        <dd>{cluster.level}</dd>
                                        <dt>Cluster</dt>
                                        <dd>
                                            <code>{cluster.cluster_id}</code>
                                        </dd>
                                    </dl>
                                </section>
                            </div>
                            {doing === undefined ? null : (
                                <Chosen
                                    doing={doing}
                                    cluster={cluster}
                                    onClose={close}
                                    onDone={() => {
                                        close()
                                        void found.refresh()
                                    }}
                                />
                            )}
                        </>
                    )
                }}
            </Loaded>
        </>
    )
}
