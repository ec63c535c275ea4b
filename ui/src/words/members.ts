/* What is said of the nodes: how the cluster is, how each of them takes part, and
 * what follows when one is removed. Plain data in, sentences out. */
import type { Cluster, Member } from '../api/schema.ts'
import { duration, moment, type Zone } from './duration.ts'
import { isOutside } from './health.ts'
import { bytes } from './number.ts'
import type { Mark, Tone } from './reason.ts'
import { list } from './sentence.ts'

/** Whether it votes now: nothing is decided without a majority of those who may. */
function votes(member: Member): boolean {
    return member.role === 'voter' && ['leader', 'follower'].includes(member.state)
}

/** How many may fail of `all`, of whom `up` are there. */
function spareOf(all: number, up: number): number {
    return up - Math.floor(all / 2) - 1
}

/** Says in a few sentences how the cluster is. */
export function clusterSentence(cluster: Cluster, now: Date, zone: Zone): string {
    if (isOutside(cluster)) {
        return cluster.members.some((member) => member.removed)
            ? `To make node ${cluster.node} a member again, add it in the web admin of another node.`
            : `Node ${cluster.node} is waiting to be added to a cluster.`
    }
    const voters = cluster.members.filter((member) => member.role === 'voter')
    const up = voters.filter(votes)
    const spare = spareOf(voters.length, up.length)
    const since =
        cluster.leader_since == null
            ? ''
            : ` since ${moment(new Date(cluster.leader_since), now, zone)}`
    const leads = `${cluster.leader === null ? 'No node' : `Node ${cluster.leader}`} ${since === '' ? 'is the leader' : `has been the leader${since}`}.`
    if (voters.length === 1) return `${leads} It is the only node, so Postoffice stops if it fails.`
    const take =
        up.length === voters.length
            ? `All ${voters.length} nodes are up`
            : `${up.length} of ${voters.length} nodes are up`
    const may =
        spare < 0
            ? 'That is too few for a majority'
            : spare === 0
              ? 'If one more node fails, the cluster stops'
              : `The cluster keeps working if ${spare === 1 ? 'one node fails' : `${spare} nodes fail`}`
    return `${leads} ${take}. ${may}.`
}

export interface Part {
    mark: Mark
    tone: Tone
    word: string
    /** The reason, or what follows, where the word alone does not say it. */
    why: string
}

/** Names the part that a member plays. */
export function partOf(member: Member, led: boolean): Part {
    const reason = (member.state_reason ?? '').replaceAll('`', '')
    const part = (mark: Mark, tone: Tone, word: string, why = reason): Part => ({
        mark,
        tone,
        word,
        why,
    })
    switch (member.state) {
        case 'leader':
            return part('disc', 'good', 'Leader')
        case 'follower':
            if (!led) return part('ring', 'hold', 'Waiting')
            return member.role === 'learner'
                ? part('half', 'hold', 'Learner', 'The node cannot vote until it has copied all data.')
                : part('disc', 'good', 'Follower')
        case 'fetching':
            return part('ring', 'hold', 'Copying data')
        case 'quarantined':
            return member.removed === true
                ? part('dash', 'soft', 'Removed')
                : part('triangle', 'bad', 'Quarantined')
        default:
            return part('triangle', 'bad', 'Unreachable')
    }
}

/** Says how far a copy is: "1.2 of 4.1 GiB, 38 MiB a second, 1 min 16 s more". */
export function copied(progress: NonNullable<Member['progress']>): string {
    const { bytes: done, of, bytes_per_second: rate } = progress
    const [size = '', unit = ''] = bytes(of).split(' ')
    const [part = '', partUnit = ''] = bytes(done).split(' ')
    const far = `${part}${unit === partUnit ? '' : ` ${partUnit}`} of about ${size} ${unit}`
    if (rate === 0) return far
    const left = of > done ? `, ${duration(Math.ceil((of - done) / rate) * 1000)} more` : ''
    return `${far}, ${bytes(rate)} a second${left}`
}

/** Says how the others go on without a member. */
export function withoutIt(cluster: Cluster, id: number): string {
    const others = cluster.members.filter((member) => member.id !== id && member.role === 'voter')
    const up = others.filter(votes)
    const spare = spareOf(others.length, up.length)
    const names = `${others.length === 1 ? 'Node' : 'Nodes'} ${list(others.map((member) => member.id))}`
    const goes = `${names} ${others.length === 1 ? 'remains' : 'remain'} in the cluster`
    if (others.length === 1) return `${goes}. If that node fails, Postoffice stops.`
    if (spare < 0) return `${goes}, but too few of them are up: bring one back first.`
    if (spare === 0) return `${goes}. If one of the remaining nodes fails, the cluster stops.`
    return `${goes}. The cluster keeps working if ${spare === 1 ? 'one more node fails' : `${spare} more nodes fail`}.`
}
