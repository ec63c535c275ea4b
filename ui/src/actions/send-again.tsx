/* Sends one message again. It asks only if that would ignore the publisher's order or the message's due time, or is refused as outdated. */
import { useState } from 'preact/hooks'
import { asProblem } from '../api/problem.ts'
import { ask } from '../api/request.ts'
import type { Delivery, Message, Publisher } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { ActionButton } from '../parts/action.tsx'
import { Time } from '../parts/time.tsx'
import { now } from '../state/clock.ts'
import { term } from '../words/portal.ts'
import { Bulk } from './bulk.tsx'
import { leavesOrder, OrderWarning } from './order-warning.tsx'

/** Earlier versions did not keep the due time of a cancelled message. */
function isEarly({ cancelled, was_scheduled_for: due }: Message, { state }: Delivery): boolean {
    return cancelled === true && state === 'discarded' && (due == null || Date.parse(due) > now.peek().getTime())
}

export function SendAgain(props: { message: Message; delivery: Delivery; send: () => Promise<void>; children: string }) {
    const { message, delivery } = props
    const [asking, setAsking] = useState<Publisher>()
    const [refusing, setRefusing] = useState<Publisher>()
    const close = (): void => setAsking(undefined)
    const send = async (publisher: Publisher): Promise<void> => {
        try {
            await props.send()
        } catch (thrown) {
            if (asProblem(thrown).code !== 'outdated') throw thrown
            setRefusing(publisher)
        }
        close()
    }
    const early = isEarly(message, delivery)
    const begin = async (): Promise<void> => {
        const publisher = await ask<Publisher>(`api/publishers/${delivery.publisher}`)
        if (early || leavesOrder(publisher, delivery.state)) setAsking(publisher)
        else await send(publisher)
    }
    return (
        <>
            <ActionButton kind="plain" action={begin}>
                {props.children}
            </ActionButton>
            {refusing === undefined ? null : (
                <Bulk
                    publisher={refusing}
                    selection={{ from: props.message.id, to: props.message.id, state: [props.delivery.state], apply_filter: false }}
                    action="send"
                    onClose={() => setRefusing(undefined)}
                />
            )}
            {asking === undefined ? null : (
                <ActionDialog title={term(early ? 'Send this message now?' : 'Send this message out of order?')} button={props.children} action={() => send(asking)} onClose={close}>
                    {!early ? null : (
                        <p class="notice">
                            {term('The message')} was scheduled for {message.was_scheduled_for == null ? 'later' : <Time at={message.was_scheduled_for} />}, and cancelled.{' '}
                            <b>It will be sent now, not at that time.</b>
                        </p>
                    )}
                    <OrderWarning of={leavesOrder(asking, delivery.state) ? [asking] : []} />
                </ActionDialog>
            )}
        </>
    )
}
