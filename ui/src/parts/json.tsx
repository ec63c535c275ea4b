/* The payload: folds, keeps every digit, and each value can be searched for. */
import { useMemo, useState } from 'preact/hooks'
import { queryText } from '../api/request.ts'
import { lines, tree, type Node } from '../words/json.ts'
import { counted } from '../words/number.ts'
import { Copy } from './action.tsx'

const foldedBeyond = 200
const treeLimitBytes = 256 * 1024

function plainText(node: Node): string {
    return node.kind === 'text' ? String(JSON.parse(node.text)) : node.text
}

function Value(props: { node: Node; topic: string }) {
    const { node } = props
    const [open, setOpen] = useState(false)
    return (
        <>
            <button
                type="button"
                class={`value ${node.kind}`}
                aria-expanded={open}
                onClick={() => {
                    setOpen(!open)
                }}
            >
                <bdi>{node.text}</bdi>
            </button>
            {open ? (
                <span class="choices">
                    <Copy text={() => plainText(node)}>Copy value</Copy>
                    <Copy text={node.pointer}>Copy pointer</Copy>
                    {node.pointer === '' ? null : (
                        <a
                            href={`messages${queryText({ topic: props.topic, [`field.${node.pointer}`]: [plainText(node)] })}`}
                        >
                            Find others like it
                        </a>
                    )}
                </span>
            ) : null}
        </>
    )
}

function Tree(props: { node: Node; topic: string; last: boolean; folded: boolean }) {
    const { node } = props
    const [open, setOpen] = useState(!props.folded || node.pointer === '')
    const comma = props.last ? '' : ','
    const name =
        node.name === undefined ? null : (
            <>
                <span class="k">{node.name}</span>:{' '}
            </>
        )
    if (node.kind !== 'object' && node.kind !== 'array') {
        return (
            <div>
                {name}
                <Value node={node} topic={props.topic} />
                {comma}
            </div>
        )
    }
    const [begin, end, noun] =
        node.kind === 'object' ? ['{', '}', 'member'] : ['[', ']', 'item']
    if (node.members.length === 0) {
        return (
            <div>
                {name}
                {begin}
                {end}
                {comma}
            </div>
        )
    }
    const fold = (
        <button
            type="button"
            class="fold"
            aria-expanded={open}
            aria-label={`${counted(node.members.length, noun)}${node.name === undefined ? '' : ` of ${node.name}`}`}
            onClick={() => {
                setOpen(!open)
            }}
        >
            {open ? begin : `${begin} ${counted(node.members.length, noun)} ${end}`}
        </button>
    )
    return (
        <div>
            {name}
            {fold}
            {open ? (
                <>
                    <div class="inner">
                        {node.members.map((inner, index) => (
                            <Tree
                                key={inner.pointer}
                                node={inner}
                                topic={props.topic}
                                last={index === node.members.length - 1}
                                folded={props.folded}
                            />
                        ))}
                    </div>
                    {end}
                </>
            ) : null}
            {comma}
        </div>
    )
}

/** Shows a payload: as a tree, or exactly as it came. */
export function Payload(props: { text: string; topic: string; asItCame: boolean }) {
    const root = useMemo(
        () => (props.text.length > treeLimitBytes ? undefined : tree(props.text)),
        [props.text],
    )
    if (props.asItCame || root === undefined) {
        return (
            <pre class="json" tabIndex={0} role="region" aria-label="Payload as published">
                {props.text}
            </pre>
        )
    }
    return (
        <div class="json" role="region" aria-label="Payload, formatted">
            <Tree node={root} topic={props.topic} last={true} folded={lines(root) > foldedBeyond} />
        </div>
    )
}
