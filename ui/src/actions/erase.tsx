/* Erases a message, all of its key, or the ticked ones: counted before, and for good. */
import { useEffect, useState } from 'preact/hooks'
import { asProblem } from '../api/problem.ts'
import { ask, queryText, warnings } from '../api/request.ts'
import type { Message, MessageCount } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { Trouble, useAction } from '../parts/action.tsx'
import { refreshAll } from '../state/resource.ts'
import { go } from '../state/route.ts'
import { counted } from '../words/number.ts'
import { givenUp } from '../words/stopped.ts'
import { topicPage } from '../words/target.ts'

function byKey(message: Message, dryRun: boolean): Promise<MessageCount> {
    return ask(`api/topics/${encodeURIComponent(message.topic)}/erase`, {
        method: 'POST',
        body: { key: message.key, dry_run: dryRun },
    })
}

type Sum = Required<Pick<MessageCount, 'messages' | 'undelivered' | 'in_flight'>>

function add(sum: Sum, part: MessageCount): void {
    for (const name of ['messages', 'undelivered', 'in_flight'] as const) sum[name] += part[name] ?? 0
}

function erased(sum: Sum): string {
    return `${counted(sum.messages, 'message was', 'messages were')} erased. ${givenUp(sum)}`.trim()
}

function Remains() {
    return (
        <p class="soft">
            The topic’s replays and discards lose the texts and filters that they selected by. The erased data may stay in each node’s files until you run <code>postoffice compact</code>. Copies in existing backups are not erased,
            nor are copies that were already delivered to targets or to other Postoffice clusters.
        </p>
    )
}

/** Passes a message that is gone, so that an erasure that has failed midway can be repeated. */
async function byIds(ids: number[], dryRun: boolean): Promise<Sum> {
    const sum = { messages: 0, undelivered: 0, in_flight: 0 }
    for (const id of ids) {
        try {
            add(sum, await ask<MessageCount>(`api/messages/${id}`, { method: 'DELETE', query: dryRun ? { dry_run: 'true' } : {} }))
        } catch (thrown) {
            if (asProblem(thrown).status !== 404) throw thrown
        }
    }
    return sum
}

export function EraseChosen(props: { ids: number[]; onDone: (words: string) => void; onClose: () => void }) {
    // The rows behind the dialog go as they are erased.
    const [ids] = useState(props.ids)
    const { problem, result: found, run } = useAction<Sum>()
    useEffect(() => {
        void run(() => byIds(ids, true))
    }, [])
    const losses = givenUp(found ?? {})
    return (
        <ActionDialog
            title={`Erase ${counted(found?.messages ?? ids.length, 'message')}?`}
            button="Erase"
            grave
            word="erase"
            disabled={found === undefined}
            action={async () => props.onDone(erased(await byIds(ids, false)))}
            onClose={props.onClose}
        >
            <p>
                Erasing deletes their payloads, ordering keys and attributes, and what their targets responded. They are never sent again, to any target. This can’t be
                undone.
            </p>
            {losses === '' ? null : <p class="notice">{losses}</p>}
            <Remains />
            <Trouble problem={problem} />
        </ActionDialog>
    )
}

export function Erase(props: { message: Message; onClose: () => void }) {
    const { message } = props
    const [all, setAll] = useState(false)
    const { problem, result: found, run } = useAction<MessageCount>()
    const alone = useAction<MessageCount>()
    useEffect(() => {
        void alone.run(() => ask(`api/messages/${message.id}?dry_run=true`, { method: 'DELETE' }))
        if (message.key !== null) void run(() => byKey(message, true))
    }, [])
    const many = found === undefined ? '' : `${found.complete ? '' : 'at least '}${counted(found.messages, 'message')}`
    const losses = givenUp((all ? found : alone.result) ?? {})
    const erase = async (): Promise<void> => {
        const sum = { messages: 0, undelivered: 0, in_flight: 0 }
        for (let more = true; more; ) {
            const part = await (all ? byKey(message, false) : ask<MessageCount>(`api/messages/${message.id}`, { method: 'DELETE' }))
            add(sum, part)
            more = all && !part.complete
        }
        warnings.value = [{ pointer: '', detail: erased(sum) }]
        go(topicPage(message.topic), { replace: true })
        refreshAll('api/topics')
    }
    return (
        <ActionDialog
            title={`Erase ${all ? many : 'this message'}?`}
            button="Erase"
            grave
            word="erase"
            action={erase}
            onClose={props.onClose}
        >
            <p>
                Erasing deletes the message’s payload, ordering key and attributes, and what its targets responded. The message is never sent again. This
                can’t be undone.
            </p>
            {found === undefined ? null : (
                <fieldset>
                    <legend>Messages</legend>
                    <label>
                        <input type="radio" name="all" checked={!all} onChange={() => setAll(false)} /> Only this one
                    </label>
                    <label>
                        <input type="radio" name="all" checked={all} onChange={() => setAll(true)} /> All of this topic
                        with the key <bdi>{message.key}</bdi>: {many}
                    </label>
                    <p class="soft">
                        Messages with this key in other topics stay. <a href={`messages${queryText({ key: message.key })}`}>Search all topics</a>
                    </p>
                </fieldset>
            )}
            {losses === '' ? null : <p class="notice">{losses}</p>}
            <Remains />
            <Trouble problem={problem} />
        </ActionDialog>
    )
}
