/* Whether something was typed that is not saved: whoever leaves it is asked first. */
import { signal } from '@preact/signals'
import { useLayoutEffect } from 'preact/hooks'

/** How many forms have it. */
let forms = 0

/** What is done once one agrees to lose it; undefined: nobody is asked. */
export const leaving = signal<(() => void) | undefined>()

function ask(event: BeforeUnloadEvent): void {
    event.preventDefault()
}

/** Tells whether a form has something typed that is not saved. */
export function useUnsaved(typed: boolean): void {
    useLayoutEffect(() => {
        if (!typed) return
        forms++
        // Not always: a browser keeps no page for the back button that listens to this.
        addEventListener('beforeunload', ask)
        return () => {
            forms--
            if (forms > 0) return
            removeEventListener('beforeunload', ask)
            leaving.value = undefined
        }
    }, [typed])
}

/** Whether leaving the page would lose something. */
export function isUnsaved(): boolean {
    return forms > 0
}

/** Does what leaves the page; asks first if something would be lost. */
export function leave(go: () => void): void {
    if (isUnsaved()) leaving.value = go
    else go()
}

/** The page is being loaded anew, and shows no data: its polls would get 401. */
export const reloading = signal(false)

/** Loads the page anew for somebody else, who may not keep what is shown. */
export function loadForAnother(): void {
    removeEventListener('beforeunload', ask)
    reloading.value = true
    location.reload()
}
