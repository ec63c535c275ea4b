/* The button that cancels a replay or discard. At a mirror it asks first. */
import { useState } from 'preact/hooks'
import { ask } from '../api/request.ts'
import type { Publisher, Replay } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { ActionButton } from '../parts/action.tsx'
import { refreshAll, refreshed } from '../state/resource.ts'
import { term } from '../words/portal.ts'
import { mirrors } from './order-warning.tsx'

export function CancelReplay({ replay }: { replay: Replay }) {
    const [mirror, setMirror] = useState<Publisher>()
    const path = `api/publishers/${replay.publisher}`
    const close = (): void => setMirror(undefined)
    const cancel = async (): Promise<void> => {
        await ask(`api/replays/${replay.id}`, { method: 'DELETE' })
        await refreshed('api/replays')
        close()
    }
    const begin = async (): Promise<void> => {
        const publisher = replay.action === 'send' ? await ask<Publisher>(path) : undefined
        if (publisher !== undefined && mirrors(publisher)) setMirror(publisher)
        else await cancel()
    }
    const pause = async (): Promise<void> => {
        await ask(`${path}/pause`, { method: 'POST', body: {} })
        refreshAll()
        close()
    }
    return (
        <>
            <ActionButton action={begin}>Cancel {replay.action === 'send' ? 'replay' : 'discard'}</ActionButton>
            {mirror === undefined ? null : (
                <ActionDialog title="Cancel the replay halfway?" button="Cancel it anyway" dismissal="Let it finish" action={cancel} onClose={close}>
                    <p>{term('The replay sends old messages first. If it stops now, the receiver can keep those in place of later ones, until you repeat the replay.')}</p>
                    {mirror.state === 'paused' ? null : (
                        <p>
                            A pause stops the sending too, and the replay continues afterwards. <ActionButton action={pause}>{term('Pause the publisher')}</ActionButton>
                        </p>
                    )}
                </ActionDialog>
            )}
        </>
    )
}
