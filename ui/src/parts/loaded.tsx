/* What stands where data is to come: nothing for a moment, then words; the old
 * data, dimmed, while other data is on its way. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Problem } from '../api/problem.ts'
import type { Resource } from '../state/resource.ts'
import { problemText, session } from '../state/session.ts'

const quietMs = 200

function Loading() {
    const [shown, setShown] = useState(false)
    useEffect(() => {
        const timer = setTimeout(() => {
            setShown(true)
        }, quietMs)
        return () => {
            clearTimeout(timer)
        }
    }, [])
    return shown ? <p class="soft">Loading…</p> : null
}

/** Says why there is nothing to show. */
export function Refused(props: { problem: Problem }) {
    const { problem } = props
    if (problem.status === 401) return null
    if (problem.status === 403) {
        return (
            <p class="empty">
                {problem.message} You have the role <b>{session.value?.role}</b>.
            </p>
        )
    }
    return (
        <p class="empty" role="alert">
            {problemText(problem)}
            {problem.status === 0 || problem.status >= 500 ? ' Trying again.' : ''}
        </p>
    )
}

/** Shows data once it is there. */
export function Loaded<T>(props: {
    of: Resource<T>
    /** Until then, the data of another filter is shown, dimmed. */
    keep?: boolean
    /** What is shown stays, even if it is gone by now: somebody types into it. */
    holds?: boolean
    /** The heading of a page that has none without its data. */
    title?: string
    /** The page when there is no such object, with a heading of its own. */
    missing?: preact.ComponentChildren
    children: (data: T) => preact.ComponentChildren
}) {
    const last = useRef<T | undefined>(undefined)
    const data = props.of.data.value
    const problem = props.of.problem.value
    if (data !== undefined) last.current = data
    const gone =
        props.holds !== true && problem !== undefined && [400, 403, 404].includes(problem.status)
    const shown = gone ? undefined : (data ?? (props.keep === true || props.holds === true ? last.current : undefined))
    if (shown !== undefined) {
        return (
            <div class={problem?.lasts === false ? 'loaded old' : 'loaded'} aria-busy={data === undefined && props.keep === true}>
                {props.children(shown)}
            </div>
        )
    }
    if (problem === undefined) return <Loading />
    if (problem.status === 404 && props.missing !== undefined) return <>{props.missing}</>
    return (
        <>
            {props.title === undefined ? null : <h1 tabIndex={-1}>{props.title}</h1>}
            <Refused problem={problem} />
        </>
    )
}
