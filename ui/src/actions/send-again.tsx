/* Sends one message again. It asks only if that would ignore the publisher's order, or is refused as outdated. */
import { useState } from 'preact/hooks'
import { asProblem } from '../api/problem.ts'
import { ask } from '../api/request.ts'
import type { Delivery, Publisher } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { ActionButton } from '../parts/action.tsx'
import { term } from '../words/portal.ts'
import { Bulk } from './bulk.tsx'
import { leavesOrder, OrderWarning } from './order-warning.tsx'

export function SendAgain(props: { id: number; delivery: Delivery; send: () => Promise<void>; children: string }) {
    const [ordered, setOrdered] = useState<Publisher>()
    const [refusing, setRefusing] = useState<Publisher>()
    const close = (): void => setOrdered(undefined)
    const begin = async (): Promise<void> => {
        const publisher = await ask<Publisher>(`api/publishers/${props.delivery.publisher}`)
        try {
            if (leavesOrder(publisher, props.delivery.state)) setOrdered(publisher)
            else await props.send()
        } catch (thrown) {
            if (asProblem(thrown).code !== 'outdated') throw thrown
            setRefusing(publisher)
        }
    }
    return (
        <>
            <ActionButton kind="plain" action={begin}>
                {props.children}
            </ActionButton>
            {refusing === undefined ? null : (
                <Bulk
                    publisher={refusing}
                    selection={{ from: props.id, to: props.id, state: [props.delivery.state], apply_filter: false }}
                    action="send"
                    onClose={() => setRefusing(undefined)}
                />
            )}
            {ordered === undefined ? null : (
                <ActionDialog title={term('Send this message out of order?')} button={props.children} action={() => props.send().then(close)} onClose={close}>
                    <OrderWarning of={[ordered]} />
                </ActionDialog>
            )}
        </>
    )
}
