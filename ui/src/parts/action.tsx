/* Buttons that change something: busy while it is done, and what went wrong is
 * said beside them. */
import { useEffect, useState } from 'preact/hooks'
import { asProblem, type Problem } from '../api/problem.ts'
import { leaderless } from '../state/connection.ts'
import { problemText } from '../state/session.ts'

/** Runs an action for a component. `result` and `problem` are those of the last attempt only. */
export function useAction<T = unknown>() {
    const [state, setState] = useState<{ busy: boolean; result?: T; problem?: Problem }>({ busy: false })
    const run = async (action: () => Promise<T>): Promise<void> => {
        setState({ busy: true })
        try {
            setState({ busy: false, result: await action() })
        } catch (thrown) {
            setState({ busy: false, problem: asProblem(thrown) })
        }
    }
    return { ...state, run, clear: (): void => setState({ busy: false }) }
}

/** Says what went wrong with an action, and what that means. */
export function Trouble({ problem }: { problem: Problem | undefined }) {
    if (problem === undefined) return null
    return (
        <p class="trouble" role="alert">
            {problem.unknownOutcome ? 'It is not known whether this was done: there was no response. Check before you try again.' : problemText(problem)}
        </p>
    )
}

/** Drops the second click of a double click on any button that can be busy. The first action may be done
 * by then, so the second click would repeat it, or hit a button that has moved under the pointer. */
export function ignoreDoubleClicks(): void {
    const drop = (event: MouseEvent): void => {
        if (event.detail < 2 || !(event.target instanceof Element) || event.target.closest('button[aria-busy]') === null) return
        event.preventDefault()
        event.stopPropagation()
    }
    document.addEventListener('click', drop, { capture: true })
}

interface ButtonProps {
    children: preact.ComponentChildren
    action: () => Promise<unknown>
    kind?: 'main' | 'grave' | 'plain'
    disabled?: boolean
    title?: string
}

/** A button with its action. */
export function ActionButton(props: ButtonProps) {
    const { busy, problem, run } = useAction()
    return (
        <span class="act">
            <button
                type="button"
                class={props.kind}
                disabled={props.disabled === true || leaderless.value}
                aria-busy={busy}
                title={leaderless.value ? 'Nothing can be changed while the cluster has no leader' : props.title}
                onClick={() => {
                    if (!busy) void run(props.action)
                }}
            >
                {props.children}
            </button>
            <Trouble problem={problem} />
        </span>
    )
}

const saidMs = 1500

/** Copies a text, and says for a moment whether it could. */
export function Copy(props: { text: string | (() => string); children: preact.ComponentChildren }) {
    const [said, setSaid] = useState('')
    useEffect(() => {
        if (said === '') return
        const timer = setTimeout(() => {
            setSaid('')
        }, saidMs)
        return () => {
            clearTimeout(timer)
        }
    }, [said])
    return (
        <button
            type="button"
            class="link"
            onClick={() => {
                const text = typeof props.text === 'string' ? props.text : props.text()
                copyText(text).then(
                    () => {
                        setSaid(' ✓ copied')
                    },
                    () => {
                        setSaid(' ✗ the browser refused')
                    },
                )
            }}
        >
            {props.children}
            {said === '' ? null : <span role="status">{said}</span>}
        </button>
    )
}

/** Copies a text. Browsers give the clipboard to pages with TLS alone; for the
 * others the old way still works. @throws Error if the browser refuses */
async function copyText(text: string): Promise<void> {
    if (isSecureContext) {
        await navigator.clipboard.writeText(text)
        return
    }
    const before = document.activeElement
    const area = document.createElement('textarea')
    area.value = text
    // Within an open dialog, nothing outside of it can have the focus.
    const open = document.querySelector('dialog[open]')
    ;(open ?? document.body).append(area)
    area.select()
    // A textarea turns CR LF into LF.
    area.addEventListener('copy', (event) => {
        event.clipboardData?.setData('text/plain', text)
        event.preventDefault()
    })
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- see above
    const copied = document.execCommand('copy')
    area.remove()
    if (before instanceof HTMLElement) before.focus()
    if (!copied) throw new Error('The browser refused.')
}
