/* Marks: each state has a shape of its own, so that it reads without colour. */
import type { DeliveryState } from '../api/schema.ts'
import { term } from '../words/portal.ts'
import type { Mark as Shape, Tone } from '../words/reason.ts'

const shapes: Record<Shape, preact.ComponentChildren> = {
    disc: <circle cx="6" cy="6" r="4.6" />,
    triangle: <path d="M6 .9 11.5 11H.5z" />,
    half: (
        <>
            <circle class="line" cx="6" cy="6" r="4.9" />
            <path d="M6 1.1a4.9 4.9 0 0 1 0 9.8z" />
        </>
    ),
    clock: (
        <>
            <circle class="line" cx="6" cy="6" r="4.9" />
            <path class="line" d="M6 3v3.2l2 1.2" />
        </>
    ),
    bars: <path d="M2 1.2h3v9.6H2zM7 1.2h3v9.6H7z" />,
    ring: <circle class="line" cx="6" cy="6" r="4.4" />,
    dotted: (
        <>
            <circle class="line" cx="6" cy="6" r="4.9" />
            <circle cx="6" cy="6" r="2" />
        </>
    ),
    square: <path d="M1.5 1.5h9v9h-9z" />,
    diamond: <path d="M6 .4 11.6 6 6 11.6.4 6z" />,
    dash: <path d="M1.5 5h9v2h-9z" />,
    cross: <path class="line" d="m2 2 8 8m0-8-8 8" />,
}

/** Shows a mark; with a label it stands for its word. */
export function Mark(props: { shape: Shape; tone: Tone; label?: string }) {
    return (
        <svg
            class={`mark ${props.tone}`}
            viewBox="0 0 12 12"
            {...(props.label === undefined
                ? { 'aria-hidden': 'true' }
                : { role: 'img', 'aria-label': props.label })}
        >
            {props.label === undefined ? null : <title>{props.label}</title>}
            {shapes[props.shape]}
        </svg>
    )
}

export const deliveryMarks: Record<DeliveryState, [Shape, Tone, string]> = {
    delivered: ['disc', 'good', 'delivered'],
    pending: ['ring', 'soft', 'waiting'],
    retrying: ['dotted', 'hold', 'retrying'],
    scheduled: ['clock', 'soft', 'scheduled'],
    dead: ['square', 'bad', 'dead'],
    ambiguous: ['diamond', 'doubt', 'ambiguous'],
    discarded: ['cross', 'soft', 'discarded'],
    filtered: ['dash', 'soft', 'filtered out or superseded'],
}

/** Shows a delivery's state as its mark alone, for a row of them. */
export function DeliveryMark(props: { state: DeliveryState; to: string }) {
    const [shape, tone, word] = deliveryMarks[props.state]
    return <Mark shape={shape} tone={tone} label={`${props.to}: ${term(word)}`} />
}

/** Shows a mark with its word. */
export function State(props: { mark: Shape; tone: Tone; children: preact.ComponentChildren }) {
    return (
        <span class="state">
            <Mark shape={props.mark} tone={props.tone} />
            {props.children}
        </span>
    )
}
