/* A word to type before something is done, since a mistake would cost much. */
import { useState } from 'preact/hooks'

/** Gives the field for the word, and whether it was typed; undefined: none is needed. */
export function useWord(word: string | undefined): { field: preact.ComponentChildren; ready: boolean } {
    const [typed, setTyped] = useState('')
    if (word === undefined) return { field: null, ready: true }
    const field = (
        <label class="line">
            <span>
                Type <b>{word}</b> to confirm
            </span>
            <input
                class="field"
                autofocus
                inputMode={/^\d+$/.test(word) ? 'numeric' : 'text'}
                autocomplete="off"
                value={typed}
                onInput={(event) => {
                    setTyped(event.currentTarget.value)
                }}
            />
        </label>
    )
    // A number may have its separators: elsewhere it is written with them.
    return { field, ready: typed.replace(/[\s,]/g, '') === word }
}
