/* Who changed what. A row opens to the members that differ. */
import { useState } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import type { AuditEntry, Page } from '../api/schema.ts'
import { FilterField } from '../parts/filter-field.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { Time } from '../parts/time.tsx'
import { useResource } from '../state/resource.ts'
import { go, here } from '../state/route.ts'
import { auditChanges, auditSubject, inWords } from '../words/difference.ts'
import { topicPage } from '../words/target.ts'
import { publisherOptions, topicOptions } from './options.ts'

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
    const options = entry.subject.startsWith('topic/') ? topicOptions : entry.subject.startsWith('publisher/') ? publisherOptions : []
    const changed = auditChanges(entry)
        .filter(({ name }) => name !== 'updated_at')
        .map((one) => inWords(one, options))
    const names = changed.map((one) => one.name)
    const link = subjectLink(entry.subject)
    const subject = <bdi>{auditSubject(entry)}</bdi>
    return (
        <>
            <tr>
                <td>
                    <Time at={entry.at} />
                </td>
                <td class="who" data-name="Who">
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
                            {names.length > 2 ? `${names.length} fields` : names.join('; ')}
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
    const { path, query } = here.value
    const cursor = query.get('cursor')
    const setCursor = (next: string | null): void => go(path + queryText({ ...Object.fromEntries(query), cursor: next }))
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
    // A subject may be pasted with its label.
    const subject = query.get('subject')?.replace(/^(\w+\/\d+) \(.*\)$/, '$1') ?? null
    const asked = { who: query.get('who'), action: query.get('action'), subject }
    return (
        <>
            <h1 tabIndex={-1}>Audit</h1>
            <div class="filters" role="search">
                <FilterField name="who" label="Who" placeholder="Who, such as maria" />
                <FilterField name="action" label="Action" placeholder="Action, such as pause" />
                <FilterField name="subject" label="Subject" placeholder="Subject or topic, such as orders" />
            </div>
            <AuditTable key={queryText(asked)} query={asked} title="all" />
        </>
    )
}
