/* The node's list of troubles, each with its next step. */
import type { Trouble, TroubleList } from '../api/schema.ts'
import { now } from '../state/clock.ts'
import { askSupport, forReader, isCustomer, term } from '../state/session.ts'
import { age } from '../words/duration.ts'
import { looks, subjectOf } from '../words/health.ts'
import { count } from '../words/number.ts'
import { topicPage } from '../words/target.ts'
import { Mark } from './mark.tsx'

const shownOfKind = 5

const needsDecision = ({ kind }: Trouble): boolean => kind === 'ambiguous' || kind === 'dead_letters'

function pageOf(trouble: Trouble): string {
    if (needsDecision(trouble)) return 'dead'
    if (trouble.publisher !== null) return `publishers/${trouble.publisher}`
    return trouble.topic === null ? 'cluster' : topicPage(trouble.topic)
}

function One(props: { trouble: Trouble }) {
    const { trouble } = props
    const { mark, tone } = looks[trouble.severity]
    const subject = subjectOf(trouble, isCustomer.value)
    return (
        <li data-kind={trouble.kind}>
            <Mark shape={mark} tone={tone} label={trouble.severity} />
            <div>
                {subject === '' ? null : (
                    <>
                        <a href={pageOf(trouble)}>
                            <bdi>{subject}</bdi>
                        </a>
                        {trouble.since === null ? '' : `, for ${age(now.value.getTime() - Date.parse(trouble.since))}`}
                        {': '}
                    </>
                )}
                {term(trouble.text)}{' '}
                {trouble.detail === null ? null : <bdi class="soft detail">{forReader(trouble.detail, '')}</bdi>}
                <div class="soft">
                    {forReader(trouble.advice, askSupport)}{' '}
                    {trouble.command === null || isCustomer.value ? null : <code>{trouble.command}</code>}
                </div>
            </div>
        </li>
    )
}

function List(props: { list: TroubleList; kinds: TroubleList['counts']; without: Set<Trouble> }) {
    return (
        <ul class="troubles">
            {props.kinds.map(({ kind, count: all }) => {
                const known = props.list.data.filter((one) => one.kind === kind)
                const own = known.filter((one) => !props.without.has(one))
                const shown = own.slice(0, shownOfKind)
                const more = all - (known.length - own.length) - shown.length
                return [
                    ...shown.map((one) => <One key={`${kind} ${one.subject}`} trouble={one} />),
                    shown.length === 0 || more === 0 ? null : (
                        <li key={kind} class="soft">
                            And {count(more)} more like this.
                        </li>
                    ),
                ]
            })}
        </ul>
    )
}

/** Leaves out the backlogs of the publishers that the page shows in another place. */
export function Troubles(props: { list: TroubleList; shownElsewhere: number[] }) {
    const { list } = props
    const without = new Set(list.data.filter((one) => !needsDecision(one) && props.shownElsewhere.includes(one.publisher ?? 0)))
    const kinds = list.counts.filter(({ kind }) => list.data.some((one) => one.kind === kind && !without.has(one)))
    const grave = kinds.filter((one) => one.severity !== 'info')
    const notes = kinds.filter((one) => one.severity === 'info')
    if (kinds.length === 0) return null
    return (
        <section aria-label="Troubles">
            {grave.length === 0 ? null : (
                <>
                    <div class="head">
                        <h2>Needs attention</h2>
                    </div>
                    <List list={list} kinds={grave} without={without} />
                </>
            )}
            {notes.length === 0 ? null : (
                <details>
                    <summary class="soft">Notes</summary>
                    <List list={list} kinds={notes} without={without} />
                </details>
            )}
        </section>
    )
}
