/* Says why messages were not sent again, and offers the replay that keeps the order. */
import { ask } from '../api/request.ts'
import type { MessageListed, Publisher } from '../api/schema.ts'
import { ActionButton } from '../parts/action.tsx'
import { term } from '../words/portal.ts'
import type { Selection } from '../words/selection.ts'

/** Returns the selection of all messages from the first selected one on, and of its key if there is only one. */
async function withLaterOnes(publisher: Publisher, selection: Selection): Promise<Selection> {
    const { matched, sample } = await ask<{ matched: number; sample: MessageListed[] }>(`api/publishers/${publisher.id}/replay`, {
        method: 'POST',
        body: { ...selection, force: true, dry_run: true },
    })
    const [first] = sample
    if (first === undefined) throw new Error(term('No messages match any more.'))
    const key = selection.key ?? (matched === sample.length && sample.every((one) => one.key === first.key) ? first.key : null)
    return key == null || publisher.ordering !== 'key' ? { from: first.id } : { from: first.id, key }
}

export function Outdated(props: { publisher: Publisher; selection: Selection; onChoose: (selection: Selection) => void }) {
    const { publisher, selection } = props
    // Such a replay is refused only if later messages have been removed.
    const hasLaterOnes = Object.keys(selection).every((name) => name === 'from' || name === 'key')
    return (
        <div class="notice" role="alert">
            <p>
                <b>{term('An old message could overwrite newer data at the receiver.')}</b>{' '}
                {term(
                    hasLaterOnes
                        ? 'Later messages have been removed, so they cannot be sent after it.'
                        : 'Later messages have been sent since. Send those again too, and the receiver ends with the latest state.',
                )}
            </p>
            {hasLaterOnes ? null : (
                <ActionButton kind="main" action={async () => props.onChoose(await withLaterOnes(publisher, selection))}>
                    Include the later ones…
                </ActionButton>
            )}{' '}
            <button type="button" onClick={() => props.onChoose({ ...selection, force: true })}>
                Overwrite anyway…
            </button>
        </div>
    )
}
