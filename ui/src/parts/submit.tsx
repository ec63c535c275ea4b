/* Submits a form. An error is shown once: at its field, which is unfolded and focused, or else above the buttons. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Trouble, useAction } from './action.tsx'

/** Opens the sections around a field, and gives it the focus. */
export function reveal(field: HTMLElement | null | undefined): void {
    for (let fold = field?.closest('details'); fold != null; fold = fold.parentElement?.closest('details')) fold.open = true
    field?.focus()
}

/** Gives the state of useAction(), the attributes of the `form`, and the `trouble` that no field shows. */
export function useSubmit<T>(action: () => Promise<T>, isReady = true) {
    const state = useAction<T>()
    const { busy, problem, run } = state
    const ref = useRef<HTMLFormElement>(null)
    const [isAtField, setAtField] = useState(false)
    useLayoutEffect(() => {
        const field = (problem?.faults.length ?? 0) === 0 ? null : ref.current?.querySelector<HTMLElement>('[aria-invalid="true"]')
        setAtField(field != null)
        reveal(field)
    }, [problem])
    const onSubmit = (event: Event): void => {
        event.preventDefault()
        if (!busy && isReady) void run(action)
    }
    return { ...state, form: { ref, onSubmit }, trouble: <Trouble problem={isAtField ? undefined : problem} /> }
}
