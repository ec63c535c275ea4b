/* A dialog that asks before something is done. Its last button does it. */
import { useState } from 'preact/hooks'
import type { Problem } from '../api/problem.ts'
import { useUnsaved } from '../state/unsaved.ts'
import { Dialog } from './dialog.tsx'
import { useSubmit } from './submit.tsx'
import { useWord } from './word.tsx'

export function ActionDialog(props: {
    title: preact.ComponentChildren
    action: () => Promise<unknown>
    /** What the button says; null: there is nothing to do, and no button. */
    button: preact.ComponentChildren
    /** What the other button says, if “Cancel” would be ambiguous. */
    dismissal?: string
    /** It can't be undone. */
    grave?: boolean
    /** A word to type first, since a mistake would cost much. */
    word?: string | undefined
    wide?: boolean
    disabled?: boolean
    onClose: () => void
    /** With fields, a function: it gets what is wrong with them. */
    children: preact.ComponentChildren | ((problem: Problem | undefined) => preact.ComponentChildren)
}) {
    const { children } = props
    const word = useWord(props.word)
    const { busy, problem, form, trouble } = useSubmit(props.action, word.ready)
    const [typed, setTyped] = useState(false)
    // The word alone is quickly typed again.
    useUnsaved(typed && props.word === undefined)
    const onInput = (event: Event): void => {
        setTyped(true)
        form.onInput(event)
    }
    return (
        <Dialog title={props.title} onClose={props.onClose} wide={props.wide === true}>
            <form class="form" {...form} onInput={onInput}>
                {typeof children === 'function' ? children(problem) : children}
                {word.field}
                {trouble}
                <div class="actions">
                    <button type="button" onClick={props.onClose}>
                        {props.button === null ? 'Close' : (props.dismissal ?? 'Cancel')}
                    </button>
                    <button
                        type="submit"
                        class={props.grave === true ? 'grave' : 'main'}
                        aria-busy={busy}
                        hidden={props.button === null}
                        disabled={!word.ready || props.disabled === true}
                    >
                        {props.button}
                    </button>
                </div>
            </form>
        </Dialog>
    )
}
