/* The node's list of troubles, the worst first, each with its next step. */
import { useState } from 'preact/hooks'
import { HostDialog, type HostAction } from '../actions/host.tsx'
import type { HostTrouble, Trouble, TroubleList } from '../api/schema.ts'
import { now } from '../state/clock.ts'
import { nameOf } from '../state/names.ts'
import { askSupport, forReader, isCustomer, may, term } from '../state/session.ts'
import { age } from '../words/duration.ts'
import { looks, subjectOf } from '../words/health.ts'
import { count } from '../words/number.ts'
import { list as listed } from '../words/sentence.ts'
import { topicPage } from '../words/target.ts'
import { extent, hostPage, nextPage } from '../words/troubles.ts'
import { causeSentence } from '../words/wording.ts'
import { Mark } from './mark.tsx'

const shownOfKind = 5

interface Asked {
    host: string
    action: HostAction
    pausedLike: number
}

const remedies: Partial<Record<Trouble['kind'], [HostAction, string]>> = {
    publisher_stuck: ['pause', 'Pause this host…'],
    publisher_paused: ['resume', 'Resume…'],
    dead_letters: ['replay', 'Send this host’s dead letters again…'],
}

function pageOf(trouble: Pick<Trouble, 'kind' | 'publisher' | 'topic'>): string {
    if (trouble.kind === 'ambiguous' || trouble.kind === 'dead_letters') return 'dead'
    if (trouble.publisher !== null) return `publishers/${trouble.publisher}`
    return trouble.topic === null ? 'cluster' : topicPage(trouble.topic)
}

function ageOf(since: string): string {
    return age(now.value.getTime() - Date.parse(since))
}

function labelled(trouble: Trouble | HostTrouble, detail: string): string {
    if (!('cause' in trouble) || detail === '') return detail
    return `${trouble.cause === 'paused' ? 'The reason for the pause is' : 'The last error message was'} “${detail}”.`
}

function Item(props: { of: Trouble | HostTrouble; next: preact.ComponentChildren; children: preact.ComponentChildren }) {
    const { kind, severity, detail, advice } = props.of
    return (
        <li data-kind={kind}>
            <Mark shape={looks[severity].mark} tone={looks[severity].tone} label={severity} />
            <div>
                {props.children} {detail === null ? null : <bdi class="soft detail">{forReader(labelled(props.of, detail), '')}</bdi>}
                <div class="soft">
                    {forReader(advice, askSupport)} {props.next}
                </div>
            </div>
        </li>
    )
}

function One({ trouble, list }: { trouble: Trouble; list: TroubleList }) {
    const subject = subjectOf(trouble, isCustomer.value)
    const next = nextPage(trouble, list)
    return (
        <Item of={trouble} next={next === undefined ? null : <a href={next.address}>{term(next.words)}</a>}>
            {subject === '' ? null : (
                <>
                    <a href={pageOf(trouble)}>
                        <bdi>{subject}</bdi>
                    </a>
                    :{' '}
                </>
            )}
            {term(trouble.text)}
            {subject === '' || trouble.since === null ? '' : ` The problem began ${ageOf(trouble.since)} ago.`}
        </Item>
    )
}

function Host({ trouble, ask }: { trouble: HostTrouble; ask: (asked: Asked) => void }) {
    const { host } = trouble
    const isOne = trouble.publishers === 1
    const name = isOne ? nameOf(trouble.publisher) : undefined
    const [action, words] = remedies[trouble.kind] ?? []
    const remedy =
        action === undefined || isOne || !may('operate') ? null : (
            <button type="button" class="link" onClick={() => ask({ host, action, pausedLike: trouble.publisher })}>
                {words}
            </button>
        )
    return (
        <Item of={trouble} next={remedy}>
            <a href={isOne || trouble.kind === 'ambiguous' ? pageOf(trouble) : hostPage(host)}>
                <b>
                    <bdi>{host}</bdi>
                </b>
                {isOne ? ` (${name == null ? `topic ${trouble.topic}` : `${term('publisher')} “${name}”`})` : ''}
            </a>
            : {term(isOne ? trouble.text : causeSentence(trouble.cause, 'this host').replace(/^t/, 'T'))}
            {isOne && trouble.kind === 'dead_letters' ? '' : ` ${term(extent(trouble))}.`}
            {trouble.since === null ? '' : ` The oldest message has waited for ${ageOf(trouble.since)}.`}
        </Item>
    )
}

/** All nodes store the same, so their disks fill together: that is told once. */
function OtherDisks({ of: others }: { of: Trouble[] }) {
    return (
        <li class="soft" data-kind="disk_low">
            <a href="cluster">
                Space is also short on {others.length === 1 ? 'node' : 'nodes'} {listed(others.map((one) => one.node ?? 0))}.
            </a>
        </li>
    )
}

function Kind(props: { list: TroubleList; of: TroubleList['counts'][number]; ask: (asked: Asked) => void }) {
    const { list, of } = props
    const hosts = list.hosts?.filter((one) => one.kind === of.kind).slice(0, shownOfKind) ?? []
    const own = hosts.length > 0 ? [] : list.data.filter((one) => one.kind === of.kind)
    const isDisk = of.kind === 'disk_low'
    const shown = own.slice(0, !isDisk ? shownOfKind : list.data.some((one) => one.kind === 'disk_full') ? 0 : 1)
    const more = hosts.reduce((rest, one) => rest - one.publishers, of.count - shown.length)
    const others = `And ${count(more)} more like this.`
    return (
        <>
            {hosts.map((one) => (
                <Host key={`${one.host} ${one.cause} ${one.kind === 'publisher_paused' ? one.publisher : ''}`} trouble={one} ask={props.ask} />
            ))}
            {shown.map((one) => (
                <One key={one.subject} trouble={one} list={list} />
            ))}
            {more <= 0 ? null : isDisk ? (
                <OtherDisks of={own.slice(shown.length)} />
            ) : (
                <li class="soft">
                    {hosts[0] === undefined ? others : <a href={pageOf(hosts[0]) === 'dead' ? 'dead' : 'publishers'}>{others}</a>}
                </li>
            )}
        </>
    )
}

export function Troubles({ list }: { list: TroubleList }) {
    const [asked, setAsked] = useState<Asked | undefined>()
    const kinds = (areNotes: boolean): preact.ComponentChild[] =>
        list.counts
            .filter((one) => (one.severity === 'info') === areNotes)
            .map((one) => <Kind key={one.kind} list={list} of={one} ask={setAsked} />)
    const [grave, notes] = [kinds(false), kinds(true)]
    if (list.counts.length === 0 && asked === undefined) return null
    return (
        <section aria-label="Problems">
            {grave.length === 0 ? null : (
                <>
                    <div class="head">
                        <h2>Needs attention</h2>
                    </div>
                    <ul class="troubles">{grave}</ul>
                </>
            )}
            {notes.length === 0 ? null : (
                <details>
                    <summary class="soft">Notes</summary>
                    <ul class="troubles">{notes}</ul>
                </details>
            )}
            {asked === undefined ? null : <HostDialog {...asked} onClose={() => setAsked(undefined)} />}
        </section>
    )
}
