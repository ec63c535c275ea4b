/* What a change changed: the members that differ, before and after. */
import type { AuditEntry } from '../api/schema.ts'
import { writeJson } from './json.ts'
import { choiceName, type Labelled } from './sentence.ts'

type Settings = Record<string, unknown>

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

/** Names the option and its choices as the form does. Other members only lose their underscores. */
export function inWords({ name, before, after }: Difference, options: Labelled[]): Difference {
    const option = options.find((one) => one.name === name)
    const value = (given: string): string => choiceName(option, given) ?? given
    const plain = name.replaceAll('_', ' ').replace(/^./, (letter) => letter.toUpperCase())
    return { name: option?.label ?? plain, before: value(before), after: value(after) }
}

/** Writes "publisher/7 (crm-orders, topic orders)", with the names that they had at the time. */
export function auditSubject({ subject, label, topic }: AuditEntry): string {
    const more = [label ?? '', topic === null || subject.startsWith('topic/') ? '' : `topic ${topic}`].filter((one) => one !== '')
    return more.length === 0 ? subject : `${subject} (${more.join(', ')})`
}

/** Returns whether only this form has changed the settings since it `began`. A save whose response was lost
 * has changed the fields in `unsure`, or to just what is being `sent` again. */
export function isOwnChange(options: Labelled[], began: Settings, newest: Settings, sent: Settings, unsure: string[]): boolean {
    const changes = differences(began, newest).filter(({ name }) => options.some((one) => one.name === name))
    // A secret changes unseen.
    if (changes.length === 0) return unsure.length > 0
    return changes.every(({ name, after }) => unsure.includes(name) || (name in sent && text(sent[name]) === after))
}
