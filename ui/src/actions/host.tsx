/* Pauses, resumes or replays all publishers of a host. It lists them first, and acts on those alone. */
import { useEffect, useState } from 'preact/hooks'
import { asProblem } from '../api/problem.ts'
import { ask, askList, newKey } from '../api/request.ts'
import type { Publisher, PublisherPage, ReplayTried } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { Trouble, useAction } from '../parts/action.tsx'
import { Name } from '../parts/name.tsx'
import { refreshAll } from '../state/resource.ts'
import { go } from '../state/route.ts'
import { session } from '../state/session.ts'
import { givenReason } from '../words/happened.ts'
import { count, counted, upTo } from '../words/number.ts'
import { asSearch } from '../words/selection.ts'
import { isAbandoned } from '../words/verdict.ts'
import { ReplayOrderNotes, type ReplayOrder } from './order-warning.tsx'

export type HostAction = 'pause' | 'resume' | 'replay'

interface Step {
    publisher: Publisher
    remark: string
    /** The dead letters of a replay. */
    matched: number
    complete: boolean
    order?: ReplayOrder | undefined
    /** Its dead letters could overwrite later messages, so it is left out. */
    isRefused?: boolean
    body: Record<string, unknown>
}

const shown = 10

const explanations: Record<HostAction, string> = {
    pause: 'Messages will wait until you resume the publishers, unless they expire or a full topic drops them.',
    resume: 'The waiting messages of these publishers will be sent.',
    replay: 'The messages will probably fail again unless something has changed. Each publisher gets a replay, which you can cancel.',
}

const nothing: Record<HostAction, string> = {
    pause: 'No publishers match.',
    resume: 'No publishers match.',
    replay: 'No dead letters can be sent. A replay skips those that a filter excludes, or that later messages supersede. You can discard them.',
}

async function countDead(publisher: Publisher): Promise<Step> {
    const path = `api/publishers/${publisher.id}/replay`
    const { matched, complete, order, left = [], last_id: to } = await ask<ReplayTried>(path, {
        method: 'POST',
        body: { ...asSearch({ state: ['dead'] }, session.peek()?.level ?? 0), dry_run: true },
    })
    const rest = left.reduce((sum, { messages }) => sum + messages, 0)
    const remark = count(matched) + (rest === 0 ? '' : `, but not the ${count(rest)} that its filter excludes, or that later messages supersede`)
    return { publisher, remark, matched, complete, order, body: { state: 'dead', to } }
}

/** One publisher's refusal must not hold up the others. */
function refusal(publisher: Publisher, thrown: unknown): Step {
    if (asProblem(thrown).code !== 'outdated') throw thrown
    return { publisher, remark: '', matched: 0, complete: false, isRefused: true, body: {} }
}

function Refused({ of: steps }: { of: Step[] }) {
    if (steps.length === 0) return null
    return (
        <div class="notice">
            <p>These publishers are left out, because their dead letters could overwrite newer data. Send those again from each one’s page, with the later messages.</p>
            <ul class="small">
                {steps.map(({ publisher }) => (
                    <li key={publisher.id}>
                        <Name publisher={publisher} />
                    </li>
                ))}
            </ul>
        </div>
    )
}

async function plan(host: string, action: HostAction): Promise<Step[]> {
    const all = (await askList<PublisherPage>('api/publishers', { host }, Infinity)).value.data
    if (action !== 'replay') {
        return all
            .filter((one) => (action === 'pause' ? one.active || isAbandoned(one) : !one.active))
            .map((publisher) => {
                const remark = publisher.active ? `${upTo(publisher)}${count(publisher.backlog)} waiting` : givenReason(publisher.state_reason)
                return { publisher, remark, matched: 0, complete: true, body: {} }
            })
    }
    const steps: Step[] = []
    for (const publisher of all) if (publisher.dead > 0) steps.push(await countDead(publisher).catch((thrown: unknown) => refusal(publisher, thrown)))
    return steps.filter((step) => step.matched > 0 || !step.complete)
}

function question(host: string, action: HostAction, steps: Step[] | undefined): string {
    if (steps === undefined || steps.length === 0) return `The publishers of ${host}`
    if (action !== 'replay') return `${action === 'pause' ? 'Pause' : 'Resume'} ${counted(steps.length, 'publisher')} of ${host}?`
    const letters = counted(steps.reduce((sum, step) => sum + step.matched, 0), 'dead letter')
    return `Send ${steps.every((step) => step.complete) ? '' : 'more than '}${letters} again to ${host}?`
}

/** Lets the user choose which pauses end. The remark of a paused publisher is its reason. */
function Reasons(props: { of: Step[]; chosen: string[]; onChange: (chosen: string[]) => void }) {
    const reasons = [...new Set(props.of.map((step) => step.remark))]
    if (reasons.length === 0 || (reasons.length === 1 && props.chosen.length === 1)) return null
    const toggle = (reason: string): void => {
        props.onChange(reasons.filter((one) => props.chosen.includes(one) !== (one === reason)))
    }
    return (
        <fieldset onInput={(event) => event.stopPropagation()}>
            <legend>Resume the publishers that were paused for these reasons</legend>
            {reasons.map((reason) => (
                <label key={reason}>
                    <input type="checkbox" checked={props.chosen.includes(reason)} onChange={() => toggle(reason)} />{' '}
                    <bdi>{reason === '' ? 'No reason given' : reason}</bdi>
                </label>
            ))}
        </fieldset>
    )
}

/** Returns the reason of that publisher or, without one, a reason that all share. */
function proposedReasons(steps: Step[], pausedLike: number | undefined): string[] {
    const meant = steps.filter(({ publisher }) => pausedLike === undefined || publisher.id === pausedLike)
    const reasons = [...new Set(meant.map((step) => step.remark))]
    return reasons.length === 1 ? reasons : []
}

export function HostDialog(props: { host: string; action: HostAction; pausedLike?: number; onClose: () => void }) {
    const { host, action } = props
    const [reason, setReason] = useState('')
    // Pressed again after a failure, it starts no second replay.
    const [key] = useState(newKey)
    const planning = useAction<Step[]>()
    const steps = planning.result
    useEffect(() => {
        void planning.run(() => plan(host, action))
    }, [])
    const [ticked, setTicked] = useState<string[] | undefined>()
    const chosen = ticked ?? proposedReasons(steps ?? [], props.pausedLike)
    const all = (steps ?? []).filter((step) => step.isRefused !== true && (action !== 'resume' || chosen.includes(step.remark)))
    const carryOut = async (): Promise<void> => {
        const refused: Step[] = []
        for (const { publisher, body } of all) {
            await ask(`api/publishers/${publisher.id}/${action}`, {
                method: 'POST',
                body: reason === '' ? body : { reason },
                headers: action === 'replay' ? { 'idempotency-key': `${key}-${publisher.id}` } : {},
            }).catch((thrown: unknown) => refused.push(refusal(publisher, thrown)))
        }
        refreshAll()
        if (refused.length > 0) {
            throw new Error(`The dead letters of ${counted(refused.length, 'publisher')} were left out, because later messages have just been sent. The other replays have started.`)
        }
        props.onClose()
        if (action === 'replay') go('replays')
    }
    return (
        <ActionDialog
            title={question(host, action, steps === undefined ? undefined : all)}
            onClose={props.onClose}
            button={{ pause: 'Pause', resume: 'Resume', replay: 'Send again' }[action]}
            disabled={all.length === 0}
            action={carryOut}
        >
            {action === 'resume' ? <Reasons of={steps ?? []} chosen={chosen} onChange={setTicked} /> : null}
            {action === 'replay' ? <ReplayOrderNotes of={all} /> : null}
            <p>{planning.busy ? 'Counting…' : steps === undefined ? '' : steps.length === 0 ? nothing[action] : explanations[action]}</p>
            <Refused of={(steps ?? []).filter((step) => step.isRefused === true)} />
            <Trouble problem={planning.problem} />
            <ul class="small">
                {all.slice(0, shown).map(({ publisher, remark }) => (
                    <li key={publisher.id}>
                        <Name publisher={publisher} />: <bdi class="soft">{remark}</bdi>
                    </li>
                ))}
                {all.length > shown ? <li>And {count(all.length - shown)} more.</li> : null}
            </ul>
            {action !== 'pause' ? null : (
                <label>
                    Reason, shown to others
                    <input class="field" autofocus maxLength={255} value={reason} onInput={(event) => setReason(event.currentTarget.value)} />
                </label>
            )}
        </ActionDialog>
    )
}

const buttons: [HostAction, string][] = [
    ['pause', 'Pause this host…'],
    ['resume', 'Resume this host…'],
    ['replay', 'Send dead letters again…'],
]

export function HostActions({ host }: { host: string }) {
    const [asked, setAsked] = useState<HostAction | undefined>()
    return (
        <div class="filters">
            {buttons.map(([action, words]) => (
                <button type="button" key={action} onClick={() => setAsked(action)}>
                    {words}
                </button>
            ))}
            {asked === undefined ? null : <HostDialog host={host} action={asked} onClose={() => setAsked(undefined)} />}
        </div>
    )
}
