/* Submits a form. An error is shown once: at its field, which is unfolded and focused, or else above the buttons.
 * A result or an error is about what was submitted, so it goes when the form is edited. */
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
    const { busy, problem, run, clear } = state
    const ref = useRef<HTMLFormElement>(null)
    const [isAtField, setAtField] = useState(false)
    const faulty = useRef<EventTarget[]>([])
    useLayoutEffect(() => {
        const fields = (problem?.faults.length ?? 0) === 0 ? [] : [...(ref.current?.querySelectorAll<HTMLElement>('[aria-invalid="true"]') ?? [])]
        faulty.current = fields
        setAtField(fields.length > 0)
        reveal(fields[0])
    }, [problem])
    const onInput = ({ target }: Event): void => {
        // Whoever corrects one of several fields still needs the errors of the others.
        const isCorrecting = faulty.current.length > 1 && faulty.current.some((field) => field === target)
        if (!busy && !isCorrecting && problem?.unknownOutcome !== true && (problem ?? state.result) !== undefined) clear()
    }
    const onSubmit = (event: Event): void => {
        event.preventDefault()
        if (!busy && isReady) void run(action)
    }
    return { ...state, form: { ref, onSubmit, onInput }, trouble: <Trouble problem={isAtField ? undefined : problem} /> }
}
