/* What an attempt has sent and got. Long lists of headers are folded away until they are asked for. */
import type { Attempt } from '../api/schema.ts'

function Headers(props: { title: string; headers: Attempt['headers']; open?: boolean }) {
    const headers = Object.entries(props.headers ?? {})
    if (headers.length === 0) return null
    return (
        <details class="sent" open={props.open}>
            <summary>{props.title}</summary>
            <pre class="said">{headers.map(([name, value]) => `${name}: ${value}`).join('\n')}</pre>
        </details>
    )
}

export function SentHeaders(props: { attempt: Attempt }) {
    const { headers, response_headers: answered } = props.attempt
    return (
        <>
            <Headers title="Response headers" headers={answered} open={answered?.location !== undefined} />
            <Headers title="Request headers" headers={headers} />
        </>
    )
}
