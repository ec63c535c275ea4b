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
        return cluster.members.some(wasRemoved)
            ? `To take node ${cluster.node} in again, add it on the page of another node.`
            : `Node ${cluster.node} waits until a cluster takes it in.`
    }
    const voters = cluster.members.filter((member) => member.role === 'voter')
    const up = voters.filter(votes)
    const spare = spareOf(voters.length, up.length)
    const since =
        cluster.leader_since == null
            ? ''
            : ` since ${moment(new Date(cluster.leader_since), now, zone)}`
    const leads = `${cluster.leader === null ? 'No node' : `Node ${cluster.leader}`} ${since === '' ? 'leads' : `has led${since}`}.`
    if (voters.length === 1) return `${leads} It is alone: when it fails, everything waits for it.`
    const take =
        up.length === voters.length
            ? `All ${voters.length} nodes take part`
            : `${up.length} of ${voters.length} nodes take part`
    const may =
        spare < 0
            ? 'too few to go on'
            : spare === 0
              ? 'one more failure stops everything'
              : `${spare === 1 ? 'one' : spare} may fail, and nothing stops`
    return `${leads} ${take}: ${may}.`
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
            return part('disc', 'good', 'Leads')
        case 'follower':
            if (!led) return part('ring', 'hold', 'Waits')
            return member.role === 'learner'
                ? part('half', 'hold', 'Learns', 'It has no vote until it has everything.')
                : part('disc', 'good', 'Follows')
        case 'fetching':
            return part('ring', 'hold', 'Gets a copy')
        case 'quarantined':
            return wasRemoved(member)
                ? part('dash', 'soft', 'Removed')
                : part('triangle', 'bad', 'Set aside')
        default:
            return part('triangle', 'bad', 'Missing')
    }
}

function wasRemoved(member: Member): boolean {
    return member.state_reason?.startsWith('it was removed') === true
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
    const goes = `${names} ${others.length === 1 ? 'goes' : 'go'} on without it`
    if (others.length === 1) return `${goes}, alone: when it fails, everything waits for it.`
    if (spare < 0) return `${goes}, but too few of them are up: bring one back first.`
    if (spare === 0) return `${goes}. From then on one failure stops everything.`
    return `${goes}. ${spare === 1 ? 'One' : spare} of them may fail, and nothing stops.`
}
