/* Whether a publisher's filter has excluded everything since the publisher was changed. Its counters
 * cannot tell, because they include the time before. */
import { useEffect, useMemo } from 'preact/hooks'
import type { MessageListed, Page, Publisher } from '../api/schema.ts'
import { resource } from './resource.ts'

/** Requests that were in flight during the change end after it. */
function hasStoppedAtChange({ last_delivered_at: delivered, updated_at: changed, seconds_timeout: timeout }: Publisher): boolean {
    return changed !== null && (delivered === null || Date.parse(delivered) <= Date.parse(changed) + timeout * 1000)
}

/** Counts the newest messages since the change, or gives 0 if one of them has passed the filter. */
export function useExcludedSinceChange(publisher: Publisher): number {
    const { id, updated_at: changed } = publisher
    const suspect = publisher.filter !== null && publisher.filtered > 0 && hasStoppedAtChange(publisher)
    const newest = useMemo(
        () => (suspect ? resource<Page<MessageListed>>('api/messages', { publisher: id, received_from: changed, deliveries: 1, limit: 100 }, false) : undefined),
        [suspect, id, changed],
    )
    useEffect(() => newest?.watch({ poll: true }), [newest])
    const states = (newest?.data.value?.data ?? [])
        .map(({ deliveries }) => deliveries[0]?.state)
        .filter((state) => state !== 'pending' && state !== 'scheduled')
    return states.every((state) => state === 'filtered') ? states.length : 0
}
