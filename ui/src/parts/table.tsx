/* Tables: one tab stop for all rows, arrows between them, Enter opens, x
 * chooses. Rows stand still while the pointer or the focus is among them, or
 * something is chosen: numbers change in place, the order waits. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { isForPage } from '../state/keys.ts'
import { go } from '../state/route.ts'

type Id = string | number

interface Props<T> {
    items: T[]
    id: (item: T) => Id
    /** The heads of the columns: <th>s. */
    head: preact.ComponentChildren
    /** The cells of a row. */
    row: (item: T) => preact.ComponentChildren
    /** The page that a row opens. */
    open?: (item: T) => string
    /** Ids of the chosen rows; with onChoose each row can be chosen. */
    chosen?: ReadonlySet<Id>
    onChoose?: (chosen: Set<Id>) => void
    label: string
    kind?: string
    /** What a row's state is: when it changes, the row is marked for a moment. */
    state?: (item: T) => string
    /** Whether items change by themselves while the page is open. */
    live?: boolean
    /** What the items are an answer to, such as a filter. Rows of another answer do not stay. */
    asked?: unknown
    /** Ids of rows that are still shown, but belong here no more. */
    gone?: ReadonlySet<Id>
}

interface Shown<T> {
    items: T[]
    gone: Set<Id>
    /** The order is another one by now. */
    late: boolean
}

/** Keeps the order of the rows, with new values in them. What has gone stays. */
export function steady<T>(before: T[], after: T[], id: (item: T) => Id): Shown<T> {
    const fresh = new Map(after.map((item) => [id(item), item]))
    const gone = new Set<Id>()
    const items = before.map((item) => {
        const now = fresh.get(id(item))
        if (now === undefined) gone.add(id(item))
        return now ?? item
    })
    const late =
        items.length !== after.length || items.some((item, index) => item !== after[index])
    return { items, gone, late }
}

const changedMs = 2000

/** Finds the rows whose state has just changed. */
function useChanged<T>(props: Props<T>): ReadonlySet<Id> {
    const before = useRef(new Map<Id, string>())
    const [changed, setChanged] = useState<ReadonlySet<Id>>(new Set())
    const { state } = props
    useEffect(() => {
        if (state === undefined) return
        const now = new Map(props.items.map((item) => [props.id(item), state(item)]))
        const fresh = [...now]
            .filter(([id, value]) => (before.current.get(id) ?? value) !== value)
            .map(([id]) => id)
        before.current = now
        if (fresh.length === 0) return
        setChanged(new Set(fresh))
    }, [props.items])
    useEffect(() => {
        if (changed.size === 0) return
        const timer = setTimeout(() => {
            setChanged(new Set())
        }, changedMs)
        return () => {
            clearTimeout(timer)
        }
    }, [changed])
    return changed
}

export function Table<T>(props: Props<T>) {
    const { id, chosen, onChoose } = props
    const body = useRef<HTMLTableSectionElement>(null)
    const [held, setHeld] = useState<T[] | undefined>()
    const [row, setRow] = useState(0)
    const range = useRef<number | undefined>(undefined)
    const stands = props.live === true ? (held ?? ((chosen?.size ?? 0) > 0 ? props.items : undefined)) : undefined
    const shown: Shown<T> =
        stands === undefined
            ? { items: props.items, gone: new Set(), late: false }
            : steady(stands, props.items, id)
    const changed = useChanged(props)
    const latest = useRef(shown.items)
    latest.current = shown.items
    useEffect(() => {
        if (row >= shown.items.length) setRow(Math.max(0, shown.items.length - 1))
    }, [shown.items.length])

    useLayoutEffect(() => {
        setHeld(undefined)
    }, [props.asked])
    const hold = (): void => {
        setHeld((value) => value ?? latest.current)
    }
    const release = (): void => {
        const inside =
            body.current?.matches(':hover') === true ||
            body.current?.contains(document.activeElement) === true
        if (!inside && (chosen?.size ?? 0) === 0) setHeld(undefined)
    }
    const choose = (index: number, whole: boolean): void => {
        const item = shown.items[index]
        if (item === undefined || onChoose === undefined) return
        const next = new Set(chosen)
        if (whole && range.current !== undefined) {
            const [from, to] = [range.current, index].sort((a, b) => a - b) as [number, number]
            for (const one of shown.items.slice(from, to + 1)) next.add(id(one))
        } else if (next.has(id(item))) next.delete(id(item))
        else next.add(id(item))
        if (!whole) range.current = index
        onChoose(next)
    }
    const pressed = (event: KeyboardEvent): void => {
        const target = event.target
        if (!(target instanceof HTMLTableRowElement)) return
        if (event.ctrlKey || event.metaKey || event.altKey) return
        const letters = isForPage(event)
        const down = event.key === 'ArrowDown' || (letters && event.key === 'j')
        const up = event.key === 'ArrowUp' || (letters && event.key === 'k')
        if (down || up) {
            event.preventDefault()
            const next = Math.min(shown.items.length - 1, Math.max(0, row + (down ? 1 : -1)))
            if (event.shiftKey && range.current === undefined) choose(row, false)
            if (event.shiftKey) choose(next, true)
            setRow(next)
            const element = body.current?.rows[next]
            element?.focus()
        } else if (event.key === 'Enter') {
            const item = shown.items[row]
            if (item !== undefined && props.open !== undefined) go(props.open(item))
        } else if (letters && event.key === 'x') {
            choose(row, false)
        } else if (event.key === 'Escape') {
            onChoose?.(new Set())
        }
    }
    return (
        <>
            {shown.late ? (
                <p class="small soft">
                    The order has changed.{' '}
                    <button
                        type="button"
                        class="link"
                        onClick={() => {
                            setHeld(props.items)
                        }}
                    >
                        Sort again
                    </button>
                </p>
            ) : null}
            <table class={props.kind} aria-label={props.label}>
                <thead>
                    <tr>
                        {onChoose === undefined ? null : (
                            <th scope="col" class="tick">
                                <input
                                    type="checkbox"
                                    aria-label="Choose all of this page"
                                    checked={
                                        shown.items.length > 0 &&
                                        shown.items.every((item) => chosen?.has(id(item)) === true)
                                    }
                                    onChange={(event) => {
                                        onChoose(
                                            event.currentTarget.checked
                                                ? new Set(shown.items.map(id))
                                                : new Set(),
                                        )
                                    }}
                                />
                            </th>
                        )}
                        {props.head}
                    </tr>
                </thead>
                <tbody
                    ref={body}
                    onPointerEnter={hold}
                    onPointerLeave={() => setTimeout(release)}
                    onFocusIn={hold}
                    onFocusOut={() => setTimeout(release)}
                    onKeyDown={pressed}
                >
                    {shown.items.map((item, index) => {
                        const picked = chosen?.has(id(item)) === true
                        return (
                            <tr
                                key={id(item)}
                                class={
                                    shown.gone.has(id(item)) || props.gone?.has(id(item)) === true
                                        ? 'gone'
                                        : changed.has(id(item))
                                          ? 'changed'
                                          : undefined
                                }
                                tabIndex={index === row ? 0 : -1}
                                aria-selected={onChoose === undefined ? undefined : picked}
                                onFocus={() => {
                                    setRow(index)
                                }}
                            >
                                {onChoose === undefined ? null : (
                                    <td class="tick">
                                        <input
                                            type="checkbox"
                                            tabIndex={-1}
                                            aria-label={`Choose ${String(id(item))}`}
                                            checked={picked}
                                            onClick={(event) => {
                                                choose(index, event.shiftKey)
                                            }}
                                        />
                                    </td>
                                )}
                                {props.row(item)}
                            </tr>
                        )
                    })}
                </tbody>
            </table>
        </>
    )
}
