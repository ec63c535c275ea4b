/* Sends one message again. It asks first only if that would ignore the publisher's order. */
import { useState } from 'preact/hooks'
import { ask } from '../api/request.ts'
import type { Delivery, Publisher } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { ActionButton } from '../parts/action.tsx'
import { term } from '../words/portal.ts'
import { leavesOrder, OrderWarning } from './order-warning.tsx'

export function SendAgain(props: { delivery: Delivery; send: () => Promise<void>; children: string }) {
    const [ordered, setOrdered] = useState<Publisher>()
    const close = (): void => setOrdered(undefined)
    const begin = async (): Promise<void> => {
        const publisher = await ask<Publisher>(`api/publishers/${props.delivery.publisher}`)
        if (leavesOrder(publisher, props.delivery.state)) setOrdered(publisher)
        else await props.send()
    }
    return (
        <>
            <ActionButton kind="plain" action={begin}>
                {props.children}
            </ActionButton>
            {ordered === undefined ? null : (
                <ActionDialog title={term('Send this message out of order?')} button={props.children} action={() => props.send().then(close)} onClose={close}>
                    <OrderWarning of={[ordered]} />
                </ActionDialog>
            )}
        </>
    )
}
