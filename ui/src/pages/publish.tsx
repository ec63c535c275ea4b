/* Publishes a message. Its payload is sent as it was typed, never reformatted. */
import { useMemo, useRef, useState } from 'preact/hooks'
import { refusal } from '../api/problem.ts'
import { ask, newKey } from '../api/request.ts'
import type { Message, Page, PublisherPage, Topic } from '../api/schema.ts'
import { Dialog } from '../parts/dialog.tsx'
import { faultOf, TextField } from '../parts/field.tsx'
import { useSubmit } from '../parts/submit.tsx'
import { now, zone } from '../state/clock.ts'
import { useResource } from '../state/resource.ts'
import { here } from '../state/route.ts'
import { may, session } from '../state/session.ts'
import { useUnsaved } from '../state/unsaved.ts'
import { attributesFault, attributesText, readAttributes } from '../words/attributes.ts'
import { jsonFault } from '../words/json.ts'
import { count, counted } from '../words/number.ts'
import { list } from '../words/sentence.ts'
import { place } from '../words/target.ts'
import { nextExamples, readNext, understood } from '../words/when.ts'

interface Copied {
    message: Message
    payload: string
}

function useTopics(): string[] {
    const page = useResource<Page<Topic>>(may('read') ? 'api/topics' : undefined, { limit: Infinity }, { on: ['topic'] }).data.value
    return page?.data.map(({ name }) => name) ?? session.value?.topics ?? []
}

const namedMax = 12

/** Whoever repairs a message for one receiver must know that the others get it too. */
function Receivers({ topic, original }: { topic: string; original: Message }) {
    const page = useResource<PublisherPage>('api/publishers', { topic, limit: namedMax }).data.value
    if (page === undefined) return null
    const all = page.totals.publishers
    if (all === 0) return <p class="notice">This topic has no publishers, so nobody gets the copy yet.</p>
    const names = page.data.map((one) => one.name ?? place(one.target))
    if (all > names.length) names.push(`${count(all - names.length)} more`)
    const served = topic === original.topic ? original.deliveries.filter((one) => one.state === 'delivered').length : 0
    return (
        <p class="notice">
            <b>The copy is a new message for {all === 1 ? 'the only publisher' : `all ${count(all)} publishers`} of this topic</b>{' '}
            (<bdi>{list(names)}</bdi>), unless a filter excludes it.{' '}
            {served === 0 ? '' : `${counted(served, 'publisher')} ${served === 1 ? 'has' : 'have'} already delivered the original. `}
            {all === 1 ? '' : 'To reach only one receiver, see “Repair a dead letter” in the documentation.'}
        </p>
    )
}

function Form(props: { copy?: Copied | undefined; onClose: (() => void) | undefined }) {
    const { copy } = props
    const [topic, setTopic] = useState(copy?.message.topic ?? here.value.query.get('topic') ?? '')
    const [payload, setPayload] = useState(copy?.payload ?? '')
    const [attributes, setAttributes] = useState(attributesText(copy?.message.attributes ?? {}))
    const [key, setKey] = useState(copy?.message.key ?? '')
    const [when, setWhen] = useState('')
    const typed = JSON.stringify([topic, payload, attributes, key, when])
    const [kept, setKept] = useState(typed)
    useUnsaved(typed !== kept)
    const topics = useTopics()
    // As it begins: what is emptied while one types must not fold away.
    const [unfolded] = useState(attributes !== '' || key !== '')
    const wrong = useMemo(() => (payload.trim() === '' ? '' : jsonFault(payload)), [payload])
    // The same for all attempts at this message: pressed twice or answered with
    // a 504, it is published once.
    const identity = useRef({ content: '', key: '' })
    const due = when.trim() === '' ? undefined : readNext(when, now.value, zone.value)
    const { busy, problem, result, form, trouble } = useSubmit(async () => {
        if (attributesFault(attributes) !== '') throw refusal({ attributes: attributesFault(attributes) })
        if (when.trim() !== '' && due === undefined) throw refusal({ schedule_at: `Write a future time, like ${nextExamples(now.value, zone.value)}.` })
        const members = [
            `"topic":${JSON.stringify(topic)}`,
            `"payload":${payload}`,
            `"attributes":${JSON.stringify(readAttributes(attributes))}`,
            ...(key === '' ? [] : [`"key":${JSON.stringify(key)}`]),
            ...(due === undefined ? [] : [`"schedule_at":${JSON.stringify(due.toISOString())}`]),
        ]
        const json = `{${members.join(',')}}`
        if (identity.current.content !== json) {
            identity.current = { content: json, key: newKey() }
        }
        const made = await ask<{ id: number }>(
            due === undefined ? 'api/messages' : 'api/schedule_messages',
            { method: 'POST', json, headers: { 'idempotency-key': identity.current.key } },
        )
        identity.current = { content: '', key: '' }
        setKept(typed)
        return { id: made.id, due }
    })
    return (
        <form class="form" {...form}>
            <TextField
                label="Topic"
                fault={faultOf(problem, '/topic')}
                required
                list="topics"
                autofocus={topic === ''}
                value={topic}
                onChange={setTopic}
            />
            <datalist id="topics">
                {topics.map((name) => (
                    <option key={name} value={name} />
                ))}
            </datalist>
            {copy !== undefined && topics.includes(topic) ? <Receivers topic={topic} original={copy.message} /> : null}
            <TextField
                label="Payload"
                hint="The payload can be any JSON, and is sent exactly as written here."
                fault={wrong === '' ? faultOf(problem, '/payload') : wrong}
                required
                rows={8}
                autofocus={topic !== ''}
                value={payload}
                onChange={setPayload}
            />
            <details open={unfolded}>
                <summary>Attributes, key, time</summary>
                <TextField
                    label="Attributes"
                    hint="Enter one attribute per line, such as “kind: paid”, or a JSON object."
                    fault={faultOf(problem, '/attributes')}
                    rows={Math.min(8, Math.max(2, attributes.split('\n').length))}
                    value={attributes}
                    onChange={setAttributes}
                />
                <TextField
                    label="Key"
                    hint="Messages with the same key arrive in the order in which they were published, if the publisher has ordering by key turned on."
                    fault={faultOf(problem, '/key')}
                    value={key}
                    onChange={setKey}
                />
                <TextField
                    label="Send at"
                    hint={
                        due === undefined
                            ? `Enter a ${zone.value.utc ? 'time in UTC' : 'local time'}, such as ${nextExamples(now.value, zone.value)}. Leave the field empty to send now.`
                            : `That is ${understood(due, now.value, zone.value)}.`
                    }
                    fault={faultOf(problem, '/schedule_at')}
                    value={when}
                    onChange={setWhen}
                />
            </details>
            {trouble}
            {result === undefined ? null : (
                <p role="status">
                    Published as message {may('read') ? <a href={`messages/${result.id}`}>{result.id}</a> : result.id}.
                    {result.due === undefined ? '' : ` It will be sent ${understood(result.due, now.value, zone.value)}.`}
                </p>
            )}
            <div class="actions">
                {props.onClose === undefined ? null : (
                    <button type="button" onClick={props.onClose}>
                        Close
                    </button>
                )}
                <button type="submit" class="main" aria-busy={busy} disabled={wrong !== ''}>
                    Publish
                </button>
            </div>
        </form>
    )
}

export function PublishDialog(props: { copy?: Copied; onClose: () => void }) {
    return (
        <Dialog title="Publish a copy" onClose={props.onClose} wide>
            <Form copy={props.copy} onClose={props.onClose} />
        </Dialog>
    )
}

export function Publish() {
    return (
        <>
            <h1 tabIndex={-1}>Publish a message</h1>
            <Form onClose={undefined} />
        </>
    )
}
