/* The headers that an attempt was sent with, folded away until they are asked for. */
import type { Attempt } from '../api/schema.ts'

export function SentHeaders(props: { attempt: Attempt }) {
    const headers = Object.entries(props.attempt.headers ?? {})
    if (headers.length === 0) return null
    return (
        <details class="sent">
            <summary>Request headers</summary>
            <pre class="said">{headers.map(([name, value]) => `${name}: ${value}`).join('\n')}</pre>
        </details>
    )
}
