/* Shows the request that a target would get for a message now: for whoever
 * argues with the receiver about what is sent. */
import type { Delivery, Message, TargetRequest } from '../api/schema.ts'
import { Copy } from '../parts/action.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { useResource } from '../state/resource.ts'
import { host } from '../words/target.ts'

function asText(request: TargetRequest): string {
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}`)
    const body = request.body ?? `(base64) ${request.body_base64 ?? ''}`
    return `${request.method} ${request.url}\n${headers.join('\n')}\n\n${body}`
}

export function Request(props: { message: Message; delivery: Delivery; onClose: () => void }) {
    const { message, delivery } = props
    const request = useResource<TargetRequest>(`api/messages/${message.id}/request`, {
        publisher: delivery.publisher,
    }, { poll: false })
    return (
        <Dialog title={`What ${host(delivery.publisher_target ?? delivery.target)} would get`} onClose={props.onClose} wide>
            <p class="soft">This is a preview, so nothing is sent. Credentials are not shown.</p>
            <Loaded of={request}>
                {(found) => (
                    <div>
                        <pre class="said">{asText(found)}</pre>
                        <Copy text={asText(found)}>Copy</Copy>
                    </div>
                )}
            </Loaded>
            <div class="actions">
                <button type="button" class="main" onClick={props.onClose}>
                    Close
                </button>
            </div>
        </Dialog>
    )
}
