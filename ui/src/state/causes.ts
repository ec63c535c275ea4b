/* Why a publisher's messages were not delivered. Its counters cannot tell, so its newest messages are asked for. */
import { useEffect } from 'preact/hooks'
import type { DeliveryError, MessageListed, Page, Publisher } from '../api/schema.ts'
import { useResource } from './resource.ts'

/** Requests that were in flight during the change end after it. */
function hasStoppedAtChange({ last_delivered_at: delivered, updated_at: changed, seconds_timeout: timeout }: Publisher): boolean {
    return changed !== null && (delivered === null || Date.parse(delivered) <= Date.parse(changed) + timeout * 1000)
}

/** Counts the newest messages since the publisher was changed, or gives 0 if one of them has passed the filter. */
export function useExcludedSinceChange(publisher: Publisher): number {
    const suspect = publisher.filter !== null && publisher.filtered > 0 && hasStoppedAtChange(publisher)
    const query = { publisher: publisher.id, received_from: publisher.updated_at, deliveries: 1, limit: 100 }
    const newest = useResource<Page<MessageListed>>(suspect ? 'api/messages' : undefined, query).data.value?.data ?? []
    // A pending message may yet be excluded. With collapse_seconds, it may also have superseded the others.
    const states = newest
        .map(({ deliveries }) => deliveries[0]?.state)
        .filter((state) => state !== 'scheduled' && (state !== 'pending' || publisher.collapse_seconds != null))
    return states.every((state) => state === 'filtered') ? states.length : 0
}

/** Finds the failure of the newest dead letter. The publisher's last error may be that of a message that has arrived since. */
export function useDeadError(publisher: Publisher, isWanted = true): DeliveryError | undefined {
    const query = { publisher: publisher.id, state: 'dead', deliveries: 1, limit: 1 }
    const page = useResource<Page<MessageListed>>(isWanted && publisher.dead > 0 ? 'api/messages' : undefined, query, { on: ['dead'] })
    // No event tells that a dead letter was sent again or discarded.
    useEffect(() => {
        if (page.data.peek() !== undefined) void page.refresh()
    }, [publisher.dead])
    return page.data.value?.data[0]?.deliveries.find((one) => one.publisher === publisher.id)?.last_error ?? undefined
}
