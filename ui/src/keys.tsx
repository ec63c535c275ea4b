/* Keys that work on every page, and the list of all keys. */
import { signal } from '@preact/signals'
import { useLayoutEffect, useState } from 'preact/hooks'
import { Dialog } from './parts/dialog.tsx'
import { isForPage, keysAreOn, switchKeys } from './state/keys.ts'
import { go } from './state/route.ts'
import { hasOneTopic, isCustomer, seesAll } from './state/session.ts'
import { term } from './words/portal.ts'

const pages: Record<string, [string, string]> = {
    o: ['./', 'Overview'],
    p: ['publishers', 'Publishers'],
    t: ['topics', 'Topics'],
    m: ['messages', 'Messages'],
    d: ['dead', 'Dead letters'],
    r: ['replays', 'Replays'],
    c: ['cluster', 'Cluster'],
}

function reachable(): [string, [string, string]][] {
    const hidden = [seesAll.value ? '' : 'c', isCustomer.value ? 'o' : '', hasOneTopic.value ? 't' : '']
    return Object.entries(pages).filter(([key]) => !hidden.includes(key))
}

const inTables: [string, string][] = [
    ['j, k or arrows', 'next and previous row'],
    ['Enter', 'open'],
    ['x', 'choose'],
    ['Shift with arrows', 'choose several'],
    ['Escape', 'close, then clear what is chosen'],
]

/** Finds the search field of the page, or else the one on top. */
function focusSearch(): void {
    const field = document.querySelector<HTMLElement>('main [role=search] input')
    ;(field ?? document.querySelector<HTMLElement>('.top [role=search] input'))?.focus()
}

/** Whether the list of keys is open. */
export const keysShown = signal(false)

export function Keys() {
    const [on, setOn] = useState(keysAreOn())
    // Not useEffect, which runs a moment later: keys work as soon as the page shows.
    useLayoutEffect(() => {
        let goes = false
        const pressed = (event: KeyboardEvent): void => {
            if (!isForPage(event)) return
            const to = goes ? new Map(reachable()).get(event.key) : undefined
            goes = event.key === 'g'
            if (event.key === '?') {
                keysShown.value = true
            } else if (event.key === '/') {
                event.preventDefault()
                focusSearch()
            } else if (event.key === 'j' && !event.defaultPrevented) {
                // A table has taken the key if one of its rows has the focus.
                document.querySelector<HTMLElement>('main tbody > tr[tabindex="0"]')?.focus()
            } else if (to !== undefined) {
                go(to[0])
            }
        }
        document.addEventListener('keydown', pressed)
        return () => {
            document.removeEventListener('keydown', pressed)
        }
    }, [])
    if (!keysShown.value) return null
    const close = (): void => {
        keysShown.value = false
    }
    return (
        <Dialog title="Keys" onClose={close}>
            <dl class="facts">
                <dt>
                    <kbd>/</kbd>
                </dt>
                <dd>search</dd>
                {reachable().map(([key, [, name]]) => (
                    <>
                        <dt>
                            <kbd>g</kbd> <kbd>{key}</kbd>
                        </dt>
                        <dd>{term(name)}</dd>
                    </>
                ))}
                {inTables.map(([key, does]) => (
                    <>
                        <dt>{key}</dt>
                        <dd>{does}</dd>
                    </>
                ))}
            </dl>
            <label>
                <input
                    type="checkbox"
                    checked={on}
                    onChange={(event) => {
                        const wanted = event.currentTarget.checked
                        switchKeys(wanted)
                        setOn(wanted)
                    }}
                />{' '}
                Enable single-key shortcuts
            </label>
            <div class="actions">
                <button type="button" class="main" onClick={close}>
                    Close
                </button>
            </div>
        </Dialog>
    )
}
