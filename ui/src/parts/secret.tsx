/* Shows a secret once: it can't be read again. */
import { Copy } from './action.tsx'
import { Dialog } from './dialog.tsx'

export function SecretOnce(props: {
    title: string
    secret: string
    onClose: () => void
    children: preact.ComponentChildren
}) {
    return (
        <Dialog title={props.title} onClose={undefined}>
            <p>{props.children}</p>
            <pre class="said">{props.secret}</pre>
            <div class="actions">
                <Copy text={props.secret}>Copy</Copy>
                <button type="button" class="main" onClick={props.onClose}>
                    I have saved it
                </button>
            </div>
        </Dialog>
    )
}
