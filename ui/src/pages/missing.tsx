/* The pages of publishers and topics that are not there: what became of them, as
 * far as the history goes back. */
import type { Page } from '../api/schema.ts'
import { Time } from '../parts/time.tsx'
import { useResource } from '../state/resource.ts'
import { endOf, type Happened } from '../words/happened.ts'
import { term } from '../words/portal.ts'

const historyDays = 30

/** Follows what happened; undefined: it is not known yet. */
function useHistory(query: { publisher: string } | { topic: string; type: 'topic' }) {
    return useResource<Page<Happened>>('api/history', { ...query, limit: 50 }).data.value?.data
}

function Ended(props: { how: Happened | undefined; withTopic?: boolean }) {
    const { how } = props
    if (how === undefined) return <p>What you are looking for may never have existed, may be hidden from your token, or may have been deleted more than {historyDays} days ago.</p>
    return (
        <p>
            It was deleted
            {props.withTopic === true ? (
                <>
                    {' '}
                    together with its topic <bdi>{how.topic}</bdi>
                </>
            ) : null}
            : <Time at={how.at} />
            {how.who === null || how.who === 'anonymous' ? null : (
                <>
                    , by <bdi>{how.who}</bdi>
                </>
            )}
            .
        </p>
    )
}

function EndedPublisher(props: { happened: Happened[]; topic: string }) {
    const topic = useHistory({ topic: props.topic, type: 'topic' })
    if (topic === undefined) return null
    const how = endOf(props.happened, topic)
    return <Ended how={how} withTopic={how?.type === 'topic'} />
}

export function MissingPublisher(props: { id: string }) {
    const happened = useHistory({ publisher: props.id })
    const topic = happened?.[0]?.topic ?? undefined
    return (
        <>
            <h1 tabIndex={-1}>There is no {term('publisher')} {props.id}</h1>
            {happened === undefined ? null : topic === undefined ? (
                <Ended how={undefined} />
            ) : (
                <EndedPublisher happened={happened} topic={topic} />
            )}
            <p>
                <a href="publishers">{term('All publishers')}</a>
            </p>
        </>
    )
}

export function MissingTopic(props: { name: string }) {
    const happened = useHistory({ topic: props.name, type: 'topic' })
    return (
        <>
            <h1 tabIndex={-1}>
                There is no topic <bdi>{props.name}</bdi>
            </h1>
            {happened === undefined ? null : (
                <Ended how={happened.find((one) => one.action === 'deleted')} />
            )}
            <p>
                <a href="topics">All topics</a>
            </p>
        </>
    )
}
