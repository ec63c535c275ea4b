/* The line on top of every page: how Postoffice is, in the order of what
 * matters. Plain data in, sentences out. */
import type { Cluster, Member } from '../api/schema.ts'
import { moment, type Zone } from './duration.ts'
import { bytes } from './number.ts'
import type { Mark, Tone } from './reason.ts'
import { list } from './sentence.ts'

export interface Health {
    mark: Mark
    tone: Tone
    /** What is the matter; said in bold. */
    strong: string
    rest: string
    /** Trouble of Postoffice's own: the line gets a coloured ground, and nothing
     * is said of publishers. */
    grave: boolean
}

export interface Seen {
    now: Date
    zone: Zone
    lostSince: Date | undefined
    cluster: Cluster | undefined
    /** Why messages are refused; undefined: they are taken. */
    refused: string | undefined
    /** Members whose lag has grown for ten seconds. */
    falling: number[]
    isCustomer?: boolean
}

const well: Health = {
    mark: 'disc',
    tone: 'good',
    strong: '',
    rest: 'Postoffice is healthy.',
    grave: false,
}

/** Whether the node that was asked is in no cluster: it waits, or was removed. */
export function isOutside(cluster: Cluster): boolean {
    const [first, ...others] = cluster.members
    return (
        others.length === 0 &&
        cluster.leader === null &&
        first !== undefined &&
        ['quarantined', 'fetching'].includes(first.state)
    )
}

const absent = ['unreachable', 'quarantined', 'fetching']

function missing(members: Member[], seen: Seen): Health | undefined {
    const voters = members.filter((member) => member.role === 'voter')
    const gone = voters.filter((member) => absent.includes(member.state))
    const first = gone[0]
    if (first === undefined) return undefined
    const spare = Math.floor((voters.length - 1) / 2) - gone.length
    const since =
        gone.length > 1 || first.unreachable_since == null
            ? ''
            : ` since ${moment(new Date(first.unreachable_since), seen.now, seen.zone)}`
    const ids = list(gone.map((member) => member.id))
    const what =
        gone.length === 1 && first.state !== 'unreachable'
            ? `Node ${first.id} ${first.state === 'fetching' ? 'gets a copy of the data' : 'takes no part'}.`
            : gone.length > 1
              ? `Nodes ${ids} ${gone.every((member) => member.state === 'unreachable') ? 'are missing' : 'take no part'}.`
              : since === ''
                ? `Node ${ids} is missing.`
                : `Node ${ids} has been missing${since}.`
    return {
        mark: 'half',
        tone: 'hold',
        strong: what,
        rest: spare > 0 ? 'Nothing is held up by it.' : 'One more failure stops everything.',
        grave: false,
    }
}

function doubtful(members: Member[], falling: number[]): Health | undefined {
    const note = (strong: string, rest: string): Health => ({
        mark: 'half',
        tone: 'hold',
        strong,
        rest,
        grave: false,
    })
    const full = members.find(
        (member) => member.disk != null && member.disk.free < 2 * member.disk.reserve,
    )
    if (full?.disk != null) {
        return note(
            `The disk of node ${full.id} is nearly full:`,
            `${bytes(full.disk.free)} are free; messages are refused below ${bytes(full.disk.reserve)}.`,
        )
    }
    if (falling.length > 0) {
        const many = falling.length > 1
        return note(`${many ? 'Nodes' : 'Node'} ${list(falling)} ${many ? 'fall' : 'falls'} behind.`, '')
    }
    return undefined
}

/** Says how Postoffice is. */
export function health(seen: Seen): Health {
    const grave = { mark: 'triangle', tone: 'bad', grave: true } as const
    if (seen.lostSince !== undefined && seen.now.getTime() - seen.lostSince.getTime() >= 5000) {
        return {
            ...grave,
            mark: 'ring',
            strong: `No connection${seen.isCustomer === true ? '' : ' to this node'} since ${moment(seen.lostSince, seen.now, seen.zone)}.`,
            rest: 'Trying again.',
        }
    }
    const members = seen.cluster?.members ?? []
    if (seen.cluster !== undefined && isOutside(seen.cluster)) {
        return {
            ...grave,
            strong: `Node ${seen.cluster.node} is in no cluster now.`,
            rest: 'It takes no messages and delivers none.',
        }
    }
    if (seen.cluster?.leader === null) {
        const from = seen.cluster.leader_since ?? null
        const since = from === null ? '' : ` since ${moment(new Date(from), seen.now, seen.zone)}`
        const gone = members
            .filter((member) => member.state === 'unreachable')
            .map((member) => member.id)
        const back =
            gone.length === 0
                ? 'until the nodes have chosen one'
                : `until node ${list(gone, 'or')} is back`
        return {
            ...grave,
            strong: `No node ${since === '' ? 'leads' : 'has led'}${since}.`,
            rest: `Nothing is taken and nothing delivered ${back}. What was acknowledged is safe.`,
        }
    }
    if (seen.refused !== undefined && seen.isCustomer === true) {
        return { ...grave, strong: 'The service is disturbed.', rest: 'Events may be late.' }
    }
    if (seen.refused !== undefined) {
        const why = seen.refused === '' ? '.' : `: ${seen.refused.replace(/\.$/, '')}.`
        // Only the cluster's state tells whether a node leads.
        return { ...grave, strong: `Messages are refused${why}`, rest: seen.cluster === undefined ? '' : 'Deliveries go on.' }
    }
    return missing(members, seen) ?? doubtful(members, seen.falling) ?? well
}

/** Finds why messages are refused in the answer of the write probe. */
export function refusal(probe: string): string {
    return /^\[-\]\w+ failed(?:: (.*))?$/m.exec(probe)?.[1] ?? ''
}
