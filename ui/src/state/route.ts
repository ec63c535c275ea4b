/* The address: which page is shown, and with what. All addresses are relative
 * to the <base> of the page, which may lie below a path behind a proxy. */
import { signal } from '@preact/signals'
import { isUnsaved, leave } from './unsaved.ts'

export interface Place {
    /** Without the base and without a slash at its ends: "publishers/7". */
    path: string
    query: URLSearchParams
    /** It was reached by the browser's button for back or forward. */
    isReturn: boolean
}

const base = new URL(document.baseURI)

function read(address: URL | Location = location): Place {
    const path = `${address.pathname}/`.startsWith(base.pathname)
        ? address.pathname.slice(base.pathname.length)
        : address.pathname.slice(1)
    return {
        path: path
            .replace(/\/+$/, '')
            .split('/')
            .map((part) => {
                try {
                    return decodeURIComponent(part)
                } catch {
                    return part
                }
            })
            .join('/'),
        query: new URLSearchParams(address.search),
        isReturn: false,
    }
}

export const here = signal<Place>(read())

/** What a page calls itself once it knows, such as a publisher's name. */
export const title = signal('')

/** Counts the pages that were opened, so that a new one can take the focus. */
export const arrivals = signal(0)

/** Where in the history the page is, which tells how far somebody went in it. */
let place = Number(history.state)

function arrive(isReturn = false): void {
    title.value = ''
    here.value = { ...read(), isReturn }
    arrivals.value++
}

/** Goes to an address of the admin. `replace` keeps the page and its focus; `sure`: nothing
 * that was typed need be kept. */
export function go(address: string, how: { replace?: boolean; sure?: boolean } = {}): void {
    const url = new URL(address, base)
    if (how.replace === true) {
        history.replaceState(place, '', url)
        here.value = read()
        return
    }
    const open = (): void => {
        history.pushState(++place, '', url)
        arrive()
        scrollTo(0, 0)
    }
    if (how.sure === true || read(url).path === here.value.path) open()
    else leave(open)
}

/** Follows the browser's buttons for back and forward. */
function followHistory(): void {
    // What the next step is, when it was made here.
    let own: 'undone' | 'sure' | undefined
    addEventListener('popstate', () => {
        const steps = Number(history.state) - place
        place += steps
        const step = own
        own = undefined
        if (step === 'undone') return
        if (step === 'sure' || !isUnsaved() || read().path === here.value.path) {
            arrive(true)
            return
        }
        // The address has changed already: it goes back to that of the page.
        own = 'undone'
        history.go(-steps)
        leave(() => {
            own = 'sure'
            history.go(steps)
        })
    })
}

/** The whole address of a page, for others: with the host. */
export function wholeAddress(address: string): string {
    return new URL(address, base).href
}

/** Makes links of the admin change the page without loading it anew. One with `data-sure`
 * drops what was typed. */
export function followLinks(): void {
    followHistory()
    document.addEventListener('click', (event) => {
        if (event.defaultPrevented || event.button !== 0) return
        if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return
        const link = event.target instanceof Element ? event.target.closest('a') : null
        if (link === null || link.target !== '' || link.hasAttribute('download')) return
        const url = new URL(link.href)
        if (url.origin !== base.origin || !url.pathname.startsWith(base.pathname)) return
        const path = url.pathname.slice(base.pathname.length)
        if (/^(api\/|openapi\.json|metrics|licences\.txt)/.test(path)) return
        event.preventDefault()
        go(url.href, { sure: link.dataset.sure !== undefined })
    })
}
