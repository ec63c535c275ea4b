/* What a target has said to a test, and what that means for real messages. */
import type { Attempt, Publisher } from '../api/schema.ts'
import { Mark } from '../parts/mark.tsx'
import { SentHeaders } from '../parts/sent-headers.tsx'
import { outcome } from '../words/answer.ts'
import { duration } from '../words/duration.ts'
import { term } from '../words/portal.ts'

function meaning(tested: Publisher, attempt: Attempt, isRepair: boolean): string {
    if (attempt.class !== null) {
        if (attempt.status === null) return term('Messages would fail in the same way now.')
        if (tested.test_method === 'DELETE' && attempt.status === 404) {
            return 'If the document exists, check the delete path. If this API’s 404 always means that a document is gone, add 404 to the statuses that mean delivered (success_statuses).'
        }
        return tested.body_format === 'original' ? 'A test lacks the sender’s headers and signature, so webhooks may get a different response.' : ''
    }
    if (tested.test_method === 'DELETE' && (attempt.status === 404 || attempt.status === 410)) {
        return 'For a deletion, that counts as delivered. If the document existed, check the delete path.'
    }
    return term(isRepair ? 'A receiver may ignore a test. Check that it has processed this one, and only then discard the dead letter.' : 'The target accepts requests.')
}

function Made({ words, text }: { words: string; text: string | null | undefined }) {
    return text == null || text === '' ? null : (
        <>
            <p>{words}</p>
            <pre class="said">{text}</pre>
        </>
    )
}

/** The fields above the result can fill the dialog. */
function reveal(result: HTMLElement | null): void {
    result?.scrollIntoView({ block: 'nearest' })
}

export function TestResult({ tested, attempt, isRepair }: { tested: Publisher; attempt: Attempt; isRepair: boolean }) {
    const good = attempt.class === null
    const [what, words] = outcome(attempt.status, attempt.class)
    const after = `after ${duration(attempt.duration_ms)}`
    const isUnfit = tested.test_lacked === 'request'
    const deletes = tested.test_method === 'DELETE' && !isUnfit
    const tone = !good ? 'bad' : tested.test_exclusion === undefined ? 'good' : 'hold'
    return (
        <div ref={reveal} class={`result verdict ${tone}`}>
            <p>
                <Mark shape={tone === 'good' ? 'disc' : 'triangle'} tone={tone} />{' '}
                {!isUnfit ? (
                    <>
                        {deletes ? <b>The test was a DELETE request. </b> : null}
                        {attempt.status === null ? `The test ${good ? 'succeeded' : 'failed'} ${after}:` : term('The target returned')} <b>{what}</b>
                        {attempt.status === null ? '' : ` ${words} ${after}`}. {meaning(tested, attempt, isRepair)}
                    </>
                ) : (
                    <b>Nothing was sent.</b>
                )}
            </p>
            {tested.test_exclusion === undefined ? null : (
                <p>
                    <b>{term('A real message like this would not be sent, because the filter excludes it:')}</b> <bdi>{tested.test_exclusion}</bdi>.
                </p>
            )}
            {attempt.response === null || attempt.response === '' ? null : <pre class="said">{attempt.response}</pre>}
            <Made words="The template made this URL:" text={tested.test_url} />
            <Made words="The template made this body:" text={tested.test_body} />
            <SentHeaders attempt={attempt} />
        </div>
    )
}
