/* What a change changed: the members that differ, before and after. */
import type { AuditEntry } from '../api/schema.ts'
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

/** Lists what an entry of the audit log has changed. A secret looks the same before and after. */
export function auditChanges({ before, after, changed }: AuditEntry): Difference[] {
    const visible = differences(before, after)
    const hidden = (changed ?? []).filter((name) => !visible.some((one) => one.name === name))
    return [...visible, ...hidden.map((name) => ({ name, before: text(before?.[name]), after: 'a new value' }))]
}

/** Writes "publisher/7 (crm-orders)", with the name that the publisher had at the time. */
export function auditSubject({ subject, before, after }: AuditEntry): string {
    const name = (after ?? before)?.name
    return subject.startsWith('publisher/') && typeof name === 'string' ? `${subject} (${name})` : subject
}
