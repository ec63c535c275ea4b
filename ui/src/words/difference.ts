/* What a change changed: the members that differ, before and after. */
import { writeJson } from './json.ts'

export interface Difference {
    name: string
    before: string
    after: string
}

function text(value: unknown): string {
    if (value === undefined || value === null) return ''
    return typeof value === 'string' ? value : writeJson(value)
}

/** Lists the members that differ; of a new or deleted object all that are set. */
export function differences(
    before: Record<string, unknown> | null,
    after: Record<string, unknown> | null,
): Difference[] {
    const names = new Set([...Object.keys(before ?? {}), ...Object.keys(after ?? {})])
    return [...names]
        .map((name) => ({ name, before: text(before?.[name]), after: text(after?.[name]) }))
        .filter((one) => one.before !== one.after)
}
