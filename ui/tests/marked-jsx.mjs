/* Preact's JSX for tests: a button says where it is in the source when it is pressed. See buttons.mjs. */
import { Fragment, jsx } from 'preact/jsx-runtime'
import { ActionDialog } from '../src/parts/action-dialog.tsx'
import { ActionButton, Copy } from '../src/parts/action.tsx'

export { Fragment }

/** Returns the property that is used when such an element is pressed. */
function handlerOf(type, props) {
    if (type === 'button' || (type === 'a' && /^button/.test(props.class))) return 'onClick'
    if (type === ActionButton || type === ActionDialog) return 'action'
    return type === Copy ? 'text' : undefined
}

export function jsxDEV(type, props, key, _isStatic, source) {
    const name = handlerOf(type, props)
    if (name === undefined) return jsx(type, props, key)
    const handler = (...given) => {
        console.debug(`pressed ${source.fileName}:${source.lineNumber}`)
        return typeof props[name] === 'function' ? props[name](...given) : props[name]
    }
    return jsx(type, { ...props, [name]: handler }, key)
}
