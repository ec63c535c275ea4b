/* Says why messages were not sent again, and offers the replay that keeps the order, if the node accepts it. */
import { useEffect } from 'preact/hooks'
import { ask } from '../api/request.ts'
import type { MessageListed, Publisher } from '../api/schema.ts'
import { Trouble, useAction } from '../parts/action.tsx'
import { term } from '../words/portal.ts'
import type { Selection } from '../words/selection.ts'

function dryRun(publisher: Publisher, selection: Selection) {
    return ask<{ matched: number; sample: MessageListed[] }>(`api/publishers/${publisher.id}/replay`, { method: 'POST', body: { ...selection, dry_run: true } })
}

async function countDiscarded(publisher: Publisher, selection: Selection): Promise<number> {
    return (await dryRun(publisher, { ...selection, state: ['discarded'], force: true })).matched
}

/** Returns the selection of all messages from the first selected one on, and of its key if there is only one.
 * @throws Problem if the node refuses that too */
async function withLaterOnes(publisher: Publisher, selection: Selection): Promise<Selection> {
    const { matched, sample } = await dryRun(publisher, { ...selection, force: true })
    const [first] = sample
    if (first === undefined) throw new Error(term('No messages match any more.'))
    const key = selection.key ?? (matched === sample.length && sample.every((one) => one.key === first.key) ? first.key : null)
    const wider: Selection = {
        from: first.id,
        ...(key == null || publisher.ordering !== 'key' ? {} : { key }),
        // Without a state, a replay leaves out the discarded messages.
        ...(selection.state?.includes('discarded') === true ? { state: ['delivered', 'dead', 'ambiguous', 'discarded'] } : {}),
    }
    if (wider.state !== undefined && (await countDiscarded(publisher, wider)) > (await countDiscarded(publisher, selection))) {
        throw new Error(term('The later ones cannot be included, because other discarded messages would be sent too.'))
    }
    await dryRun(publisher, wider)
    return wider
}

export function Outdated(props: { publisher: Publisher; selection: Selection; onChoose: (selection: Selection) => void }) {
    const { publisher, selection } = props
    const { result: wider, problem, run } = useAction<Selection>()
    useEffect(() => {
        void run(() => withLaterOnes(publisher, selection))
    }, [])
    return (
        <div class="notice" role="alert">
            <p>
                <b>{term('An old message could overwrite newer data at the receiver.')}</b>{' '}
                {wider === undefined ? '' : term('Later messages have been sent since. Send those again too, and the receiver ends with the latest state.')}
            </p>
            <Trouble problem={problem} />
            {wider === undefined ? null : (
                <button type="button" class="main" onClick={() => props.onChoose(wider)}>
                    Include the later ones…
                </button>
            )}{' '}
            <button type="button" onClick={() => props.onChoose({ ...selection, force: true })}>
                Overwrite anyway…
            </button>
        </div>
    )
}
