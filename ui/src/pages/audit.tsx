/* Who changed what. A row opens to the members that differ. */
import { useState } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import type { AuditEntry, Page } from '../api/schema.ts'
import { Loaded } from '../parts/loaded.tsx'
import { Time } from '../parts/time.tsx'
import { useResource } from '../state/resource.ts'
import { go, here } from '../state/route.ts'
import { auditChanges, auditSubject } from '../words/difference.ts'
import { topicPage } from '../words/target.ts'

const limit = 50

/** The page of what a change was made to, if there is one. */
function subjectLink(subject: string): string | undefined {
    const [kind, name = ''] = subject.split(/\/(.*)/s)
    if (kind === 'publisher') return `publishers/${name}`
    if (kind === 'topic') return topicPage(name)
    if (kind === 'message') return `messages/${name}`
    if (kind === 'replay') return 'replays'
    return undefined
}

function Entry(props: { entry: AuditEntry }) {
    const { entry } = props
    const [open, setOpen] = useState(false)
    const changed = auditChanges(entry)
    const names = changed.map((one) => one.name).filter((name) => name !== 'updated_at')
    const link = subjectLink(entry.subject)
    const subject = <bdi>{auditSubject(entry)}</bdi>
    return (
        <>
            <tr>
                <td>
                    <Time at={entry.at} />
                </td>
                <td data-name="Who">
                    <bdi>{entry.who}</bdi>
                </td>
                <td class="wide">
                    <b>{entry.action}</b>{' '}
                    {link === undefined || entry.after === null ? subject : <a href={link}>{subject}</a>}
                </td>
                <td class="number">
                    {names.length === 0 ? null : (
                        <button
                            type="button"
                            class="plain"
                            aria-expanded={open}
                            onClick={() => {
                                setOpen(!open)
                            }}
                        >
                            {names.length > 2 ? `${names.length} fields` : names.join(', ')}
                        </button>
                    )}
                </td>
            </tr>
            {!open ? null : (
                <tr class="opened">
                    <td colSpan={4} class="wide">
                        <table class="differences">
                            <thead>
                                <tr>
                                    <th scope="col">Field</th>
                                    <th scope="col">Before</th>
                                    <th scope="col">After</th>
                                </tr>
                            </thead>
                            <tbody>
                                {changed.map((one) => (
                                    <tr key={one.name}>
                                        <th scope="row">{one.name}</th>
                                        <td>
                                            <code>{one.before}</code>
                                        </td>
                                        <td>
                                            <code>{one.after}</code>
                                        </td>
                                    </tr>
                                ))}
                            </tbody>
                        </table>
                        {entry.request_id === null ? null : (
                            <p class="small soft">
                                Request <code>{entry.request_id}</code>, as in the log
                            </p>
                        )}
                    </td>
                </tr>
            )}
        </>
    )
}

export function AuditTable(props: {
    query: Record<string, string | null>
    title: string
}) {
    const [cursor, setCursor] = useState<string | null>(null)
    const entries = useResource<Page<AuditEntry>>('api/audit', { ...props.query, cursor, limit })
    return (
        <Loaded of={entries} keep>
            {(page) =>
                page.data.length === 0 && cursor === null ? (
                    <p class="empty">
                        {Object.values(props.query).some((value) => value !== null)
                            ? 'No recorded change matches.'
                            : 'Nothing was changed.'}
                    </p>
                ) : (
                    <section aria-label={`Changes: ${props.title}`}>
                        <table class="stack">
                            <thead>
                                <tr>
                                    <th scope="col">When</th>
                                    <th scope="col">Who</th>
                                    <th scope="col" class="most">
                                        What
                                    </th>
                                    <th scope="col" class="number">
                                        Changed
                                    </th>
                                </tr>
                            </thead>
                            <tbody>
                                {page.data.map((entry) => (
                                    <Entry key={entry.id} entry={entry} />
                                ))}
                            </tbody>
                        </table>
                        {page.data.length === 0 ? <p class="soft">There are no older changes.</p> : null}
                        <p class="actions">
                            {cursor === null ? null : (
                                <button
                                    type="button"
                                    onClick={() => {
                                        setCursor(null)
                                    }}
                                >
                                    The newest
                                </button>
                            )}
                            {page.next_cursor === null ? null : (
                                <button
                                    type="button"
                                    onClick={() => {
                                        setCursor(page.next_cursor)
                                    }}
                                >
                                    Older ones
                                </button>
                            )}
                        </p>
                    </section>
                )
            }
        </Loaded>
    )
}

export function Audit() {
    const { query } = here.value
    const asked = { who: query.get('who'), action: query.get('action'), subject: query.get('subject') }
    const field = (name: keyof typeof asked, label: string, placeholder: string) => (
        <input
            class="field"
            type="search"
            aria-label={label}
            placeholder={placeholder}
            value={asked[name] ?? ''}
            onChange={(event) => {
                go(`audit${queryText({ ...asked, [name]: event.currentTarget.value.trim().replace(/^(publisher\/\d+) \(.*\)$/, '$1') })}`, {
                    replace: true,
                })
            }}
        />
    )
    return (
        <>
            <h1 tabIndex={-1}>Audit</h1>
            <div class="filters" role="search">
                {field('who', 'Who', 'Who, such as maria')}
                {field('action', 'Action', 'Action, such as pause')}
                {field('subject', 'Subject', 'Subject, such as orders')}
            </div>
            <AuditTable key={queryText(asked)} query={asked} title="all" />
        </>
    )
}
