/* How far a replay is, and the button that cancels it. */
import { useEffect, useRef } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import type { Replay } from '../api/schema.ts'
import { refreshAll } from '../state/resource.ts'
import { count } from '../words/number.ts'
import { countedTerm, term } from '../words/portal.ts'
import { inFlight, scheduledLeft } from '../words/stopped.ts'
import { CancelReplay } from './cancel-replay.tsx'

/** Counts the messages that were discarded before their turn: they are done without a result. */
function putBack({ done, delivered, dead, ambiguous, discarded }: Replay): number {
    return delivered == null ? 0 : done - delivered - (dead ?? 0) - (ambiguous ?? 0) - (discarded ?? 0)
}

const stillSent = 'To stop the messages that went back into the backlog, discard them again.'

/** Says how far a replay is, and stops it. */
export function Progress(props: { replay: Replay }) {
    const { replay } = props
    const of = replay.matched
    const ended = [
        replay.delivered == null || replay.delivered === 0 ? '' : `${count(replay.delivered)} delivered`,
        replay.dead == null || replay.dead === 0 ? '' : term`${count(replay.dead)} dead again`,
        replay.ambiguous == null || replay.ambiguous === 0 || replay.action === 'discard' ? '' : `${count(replay.ambiguous)} ${term('ambiguous')}`,
        replay.discarded == null || replay.discarded === 0 ? '' : `${count(replay.discarded)} discarded`,
        putBack(replay) === 0 ? '' : `${count(putBack(replay))} put back into the backlog`,
    ].filter((one) => one !== '')
    // After a cancel, `matched` counts only what was done, so a bar would be full.
    if (replay.state === 'cancelled') {
        return (
            <div class="progress">
                <small role="status">
                    Cancelled after {countedTerm(replay.done, 'message')}
                    {ended.length === 0 ? '' : `: ${ended.join(', ')}`}
                </small>
                {putBack(replay) === 0 ? null : <small class="why hold">{term(stillSent)}</small>}
                <Notes replay={replay} />
            </div>
        )
    }
    return (
        <div class="progress">
            <progress
                aria-label="Progress"
                max={of ?? undefined}
                value={of === null ? undefined : replay.done}
            />
            <small role="status">
                {of === null
                    ? `${count(replay.done)} done so far`
                    : `${count(replay.done)} of ${count(of)}`}
                {ended.length === 0 ? '' : `: ${ended.join(', ')}`}
            </small>
            <Notes replay={replay} />
        </div>
    )
}

/** Says what the replay could not stop, and what a lack of space does to it. */
function Notes(props: { replay: Replay }) {
    const missed = props.replay.missed ?? 0
    const unstopped = `${inFlight(props.replay.in_flight)} ${scheduledLeft(props.replay.scheduled_left)}`.trim()
    return (
        <>
            {unstopped === '' ? null : <small class="why hold">{unstopped}</small>}
            {props.replay.stopped_halfway === true ? (
                <small class="why hold">{term('It has stopped halfway, so the receiver may have old messages until the replay is repeated.')}</small>
            ) : null}
            {props.replay.waits_for_space === true ? <small class="why hold">Waiting for space in the store.</small> : null}
            {missed === 0 ? null : (
                <small class="why hold">Missed up to {countedTerm(missed, 'message')}, removed by retention or a quota.</small>
            )}
        </>
    )
}

/** Names what is done, or was, for a dialog's title. */
export function doing(replay: Replay, discards: boolean, what: string, where: string): string {
    if (replay.state !== 'running') {
        const ended = replay.state === 'cancelled' ? 'Cancelled' : 'Done'
        return `${ended}: ${discards ? 'discarding' : 'sending'} ${what}${discards ? ` for ${where}` : ` again to ${where}`}`
    }
    return discards ? `Discarding ${what} for ${where}` : `Sending ${what} again to ${where}`
}

export function Running({ replay, onClose }: { replay: Replay; onClose: () => void }) {
    useEffect(() => {
        if (replay.state !== 'running') refreshAll()
    }, [replay.state, replay.done])
    const last = useRef<HTMLButtonElement>(null)
    useEffect(() => {
        // The button that began it has gone, and the focus with it.
        last.current?.focus()
    }, [])
    const sends = replay.action === 'send'
    const held = sends ? replay.publisher_state : null
    return (
        <>
            <Progress replay={replay} />
            {putBack(replay) === 0 || replay.state === 'cancelled' ? null : <p class="soft">{term(stillSent)}</p>}
            {!sends || replay.state !== 'cancelled' || replay.done === replay.matched ? null : (
                <p class="soft">
                    {term('The replay’s queued messages return to their former state, unless they are being sent or were queued by a version before 0.6.0.')}{' '}
                    <a
                        href={`messages${queryText({ publisher: replay.publisher, state: ['pending', 'retrying'], order: 'oldest' })}`}
                    >
                        {term('Show the waiting messages')}
                    </a>
                </p>
            )}
            {replay.state !== 'running' || held === null || held.state === 'active' ? null : (
                <p class="soft">
                    {held.state === 'paused'
                        ? term('The replay continues when the publisher is resumed.')
                        : held.state === 'throttled'
                          ? 'The replay is slowed by a rate limit.'
                          : term('The target is failing, so the circuit breaker is holding back messages. Delivery resumes automatically once a request succeeds.')}{' '}
                    <a href={`publishers/${replay.publisher}`}>{term('Show the publisher')}</a>
                </p>
            )}
            <div class="actions">
                {replay.state === 'running' ? <CancelReplay replay={replay} /> : null}
                <button type="button" ref={last} class="main" onClick={onClose}>
                    {replay.state === 'running' ? 'Continue in the background' : 'Close'}
                </button>
            </div>
        </>
    )
}
