/* What every page says of the whole: the cluster, whether messages are taken,
 * and which publishers are held up. */
import { effect } from '@preact/signals'
import type { Cluster, PublisherPage } from '../api/schema.ts'
import { health, refusal, type Health } from '../words/health.ts'
import { fallsBehind, grown, type Growth } from '../words/lag.ts'
import { standing } from '../words/reason.ts'
import { now, zone } from './clock.ts'
import { leaderless, lostSince } from './connection.ts'
import { resource, useResource, type Freshness } from './resource.ts'
import { isCustomer, may, seesAll } from './session.ts'

const clusterFresh: Freshness = { poll: true, anyNode: true }

/** How many of the held-up publishers are asked for: who has more has one
 * trouble, not hundreds. */
const heldLimit = 100

export function useCluster() {
    return useResource<Cluster>('api/cluster', {}, clusterFresh)
}

/** Follows the publishers whose messages have waited longest. */
export function useLongestWaiting() {
    return useResource<PublisherPage>(
        'api/publishers',
        { sort: 'oldest_undelivered_at', limit: heldLimit },
        { poll: true, on: ['publisher', 'circuit', 'dead', 'topic'] },
    )
}

/** Finds the publishers that are held up, the longest first. */
export function heldUp(page: PublisherPage | undefined) {
    return (page?.data ?? [])
        .map((publisher) => ({
            publisher,
            standing: standing(publisher, now.value, zone.value),
        }))
        .filter((one) => one.standing.held)
}

const growing = new Map<number, Growth>()

function watchLag(cluster: Cluster): void {
    for (const member of cluster.members) {
        growing.set(
            member.id,
            grown(growing.get(member.id), member.lag ?? 0, now.peek().getTime()),
        )
    }
}

function falling(): number[] {
    return [...growing].filter(([, one]) => fallsBehind(one)).map(([id]) => id)
}

const leaderWaitMs = 500

/** Remembers whether a node leads: other questions depend on it, so that the
 * promise is kept once it is known. */
export function watchLeader(): Promise<void> {
    const cluster = resource<Cluster>('api/cluster', {}, true)
    cluster.watch(clusterFresh)
    effect(() => {
        const seen = cluster.data.value
        if (seen === undefined) return
        watchLag(seen)
        leaderless.value = seen.leader === null
    })
    return new Promise((done) => {
        setTimeout(done, leaderWaitMs)
        effect(() => {
            if (cluster.data.value !== undefined || cluster.problem.value !== undefined) done()
        })
    })
}

/** Follows how Postoffice is. */
export function useHealth(): Health {
    const cluster = useCluster()
    const probe = useResource<string>('readyz/write', {}, { poll: true, anyNode: true })
    const refused = probe.problem.value
    return health({
        now: now.value,
        zone: zone.value,
        lostSince: lostSince.value,
        cluster: may('read') && seesAll.value ? cluster.data.value : undefined,
        refused: refused?.status === 503 ? refusal(refused.message) : undefined,
        falling: falling(),
        isCustomer: isCustomer.value,
    })
}
