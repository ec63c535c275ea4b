/* Sends a test request and shows what the target says to it. */
import { useEffect, useState } from 'preact/hooks'
import { ask } from '../api/request.ts'
import type { Attempt, Publisher } from '../api/schema.ts'
import { Trouble, useAction } from '../parts/action.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { Field } from '../parts/field.tsx'
import { Mark } from '../parts/mark.tsx'
import { SentHeaders } from '../parts/sent-headers.tsx'
import { outcome } from '../words/answer.ts'
import { duration } from '../words/duration.ts'
import { Raw } from '../words/json.ts'
import { host } from '../words/target.ts'

function isJson(text: string): boolean {
    try {
        JSON.parse(text)
        return true
    } catch {
        return false
    }
}

export function Test(props: { publisher: Publisher; onClose: () => void }) {
    const { publisher } = props
    const [attempt, setAttempt] = useState<Attempt | undefined>()
    const [payload, setPayload] = useState('')
    const [sent, setSent] = useState('')
    const fault = payload === '' || isJson(payload) ? '' : 'This is not valid JSON.'
    const { busy, problem, run } = useAction()
    const test = (): void => {
        void run(async () => {
            const answer = await ask<Publisher>(`api/publishers/${publisher.id}/test`, {
                method: 'POST',
                body: payload === '' ? {} : { payload: new Raw(payload) },
            })
            setAttempt(answer.test)
            setSent(answer.test_body ?? '')
        })
    }
    useEffect(test, [])
    const good = attempt?.class === null
    const [what, words] = attempt === undefined ? ['', ''] : outcome(attempt.status, attempt.class)
    return (
        <Dialog title={`Test of ${publisher.name ?? host(publisher.target)}`} onClose={props.onClose}>
            <div role="status">
                {busy ? (
                    <p>A test request is on its way…</p>
                ) : attempt === undefined ? null : (
                    <>
                        <p>
                            <Mark shape={good ? 'disc' : 'triangle'} tone={good ? 'good' : 'bad'} />{' '}
                            {attempt.status === null ? 'The test ended with' : 'The target returned'} <b>{what}</b> {words} after {duration(attempt.duration_ms)}.
                        </p>
                        {attempt.response === null || attempt.response === '' ? null : (
                            <pre class="said">{attempt.response}</pre>
                        )}
                        {sent === '' ? null : (
                            <>
                                <p>The template made this body:</p>
                                <pre class="said">{sent}</pre>
                            </>
                        )}
                        <SentHeaders attempt={attempt} />
                        <p class="soft">
                            {good
                                ? 'The target accepts requests.'
                                : publisher.body_format === 'original' && attempt.status !== null
                                  ? 'A test lacks the sender’s headers and signature, so webhooks may get a different response.'
                                  : attempt.status === null
                                    ? 'Messages would fail in the same way now.'
                                    : 'The test uses a sample payload, so real messages may get a different response.'}{' '}
                            The test did not send any stored message.
                        </p>
                    </>
                )}
            </div>
            {typeof publisher.body_template === 'string' ? (
                <Field label="Payload of the next test" fault={fault}>
                    <textarea class="field code" spellcheck={false} value={payload} onInput={(event) => { setPayload(event.currentTarget.value) }} />
                </Field>
            ) : null}
            <Trouble problem={problem} />
            <div class="actions">
                <button type="button" aria-busy={busy} onClick={() => { if (!busy && fault === '') test() }}>
                    Test again
                </button>
                <button type="button" class="main" onClick={props.onClose}>
                    Close
                </button>
            </div>
        </Dialog>
    )
}
