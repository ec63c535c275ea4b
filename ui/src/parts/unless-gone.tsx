/* Shows what was copied from a message for as long as the message exists. */
import { useIsGone } from '../state/sample.ts'
import { term } from '../words/portal.ts'

export function UnlessGone({ id, children }: { id: number | null; children: preact.ComponentChildren }) {
    return useIsGone(id) ? <span class="soft">{term`Message ${id ?? ''} no longer exists.`}</span> : <>{children}</>
}
