/* Asks before a topic or a publisher is deleted. */
import { ask } from '../api/request.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { refreshed } from '../state/resource.ts'
import { go } from '../state/route.ts'

export function Delete(props: {
    title: string
    loses: string
    /** What is lost is not known yet. */
    counting?: boolean
    /** The word to type; undefined: none is needed. */
    word: string | undefined
    path: string
    query?: Record<string, string>
    /** The page of the list that it was in. */
    back: string
    onClose: () => void
}) {
    return (
        <ActionDialog
            title={props.title}
            onClose={props.onClose}
            word={props.word}
            grave
            disabled={props.counting === true}
            button="Delete"
            action={async () => {
                await ask(props.path, { method: 'DELETE', query: props.query ?? {} })
                // The list as it is now, not as it was seen last.
                await refreshed(`api/${props.back}?`)
                go(props.back)
            }}
        >
            <p>{props.loses}</p>
        </ActionDialog>
    )
}
