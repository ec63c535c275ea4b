/* A field that filters a list as one types. Its text is kept in the address, under `name`. A new text begins at the first page. */
import { useEffect, useState } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import { go, here } from '../state/route.ts'

const pauseMs = 200

export function FilterField(props: { name: string; label: string; placeholder: string }) {
    const applied = here.value.query.get(props.name) ?? ''
    const [typed, setTyped] = useState(applied)
    // A link or the back button changes the address too.
    useEffect(() => {
        setTyped((text) => (text.trim() === applied ? text : applied))
    }, [applied])
    useEffect(() => {
        if (typed.trim() === applied) return
        const { path } = here.peek()
        const timer = setTimeout(() => {
            const now = here.peek()
            if (now.path === path) go(path + queryText({ ...Object.fromEntries(now.query), [props.name]: typed.trim(), cursor: null }), { replace: true })
        }, pauseMs)
        return () => clearTimeout(timer)
    }, [typed])
    return (
        <input
            class="field"
            type="search"
            aria-label={props.label}
            placeholder={props.placeholder}
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
        />
    )
}
