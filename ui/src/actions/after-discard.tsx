/* Says what becomes of discarded messages. The page cannot know how long they stay. */
import { useTroubles } from '../state/overall.ts'
import { term } from '../state/session.ts'

export function AfterDiscard() {
    return useTroubles()?.counts.some((one) => one.kind === 'disk_full') === true ? (
        <b>The disk is full, so the messages are deleted at once, unless another {term('publisher')} needs them. This can’t be undone.</b>
    ) : (
        <>
            If you change your mind, you can send the messages again, because discarding does not delete them at once. Discarded messages are deleted when the topic’s retention ends,
            or earlier if the topic or the disk runs short of space.
        </>
    )
}
