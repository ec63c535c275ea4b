/* The sites that send to a topic. A topic without any shows nothing. */
import { useState } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import type { Link, Page } from '../api/schema.ts'
import { useResource } from '../state/resource.ts'
import { count } from '../words/number.ts'
import { Mark } from './mark.tsx'
import { Table } from './table.tsx'
import { Time } from './time.tsx'

const few = 20
const rank = { silent: 0, active: 1, earlier: 2 }

function State({ of: state }: { of: Link['state'] }) {
    if (state === 'earlier') return <>Replaced by a newer link</>
    return state === 'silent' ? (
        <>
            <Mark shape="triangle" tone="bad" /> Unreachable
        </>
    ) : (
        <>
            <Mark shape="disc" tone="good" /> Active
        </>
    )
}

export function Links(props: { topic: string }) {
    const [all, setAll] = useState(false)
    const page = useResource<Page<Link>>('api/links', { topic: props.topic, limit: Infinity }, { poll: true }).data
        .value
    if (page === undefined || page.data.length === 0) return null
    const links = [...page.data].sort((one, other) => rank[one.state] - rank[other.state])
    return (
        <section aria-labelledby="sites">
            <div class="head">
                <h2 id="sites">Sites that send to this topic</h2>
            </div>
            <Table
                label="Sites"
                kind="stack"
                live
                items={all ? links : links.slice(0, few)}
                id={(link) => `${link.site} ${link.installation} ${link.publisher}`}
                head={
                    <>
                        <th scope="col" class="most">
                            Site
                        </th>
                        <th scope="col">State</th>
                        <th scope="col">Last contact</th>
                        <th scope="col" class="number">
                            Stored
                        </th>
                        <th scope="col" class="number">
                            Possible duplicates
                        </th>
                    </>
                }
                row={(link) => (
                    <>
                        <td class="wide">
                            <a href={`messages${queryText({ topic: props.topic, site: link.site })}`}>
                                <b>
                                    <bdi>{link.site}</bdi>
                                </b>
                            </a>
                        </td>
                        <td data-name="State">
                            <span class="state">
                                <State of={link.state} />
                            </span>
                            {link.loss_at === null ? null : (
                                <>
                                    ; could not resend all the messages that this centre lost <Time at={link.loss_at} />
                                </>
                            )}
                        </td>
                        <td data-name="Last contact">
                            <Time at={link.last_contact_at} />
                        </td>
                        <td class="number" data-name="Stored">
                            {count(link.stored)}
                        </td>
                        <td class="number" data-name="Possible duplicates">
                            {link.maybe_duplicates === 0 ? null : count(link.maybe_duplicates)}
                        </td>
                    </>
                )}
            />
            {all || links.length <= few ? null : (
                <p>
                    <button type="button" onClick={() => setAll(true)}>
                        Show all {count(links.length)}
                    </button>
                </p>
            )}
        </section>
    )
}
