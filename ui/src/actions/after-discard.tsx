/* Says what becomes of discarded messages. The page cannot know how long they stay. */
import { useTroubles } from '../state/overall.ts'
import { term } from '../state/session.ts'

export function AfterDiscard() {
    return useTroubles()?.counts.some((one) => one.kind === 'disk_full') === true ? (
        <b>The disk is full, so they are deleted at once, unless another {term('publisher')} needs them. This can’t be undone.</b>
    ) : (
        <>
            Do not count on a way back: they are deleted when the topic’s retention ends, and at once if the topic or
            the disk is short of space, or lately was.
        </>
    )
}
