/* What is the matter with a topic's recovery from its origin host. */
import type { Topic } from '../api/schema.ts'
import { counted } from './number.ts'

/** Says what fails and what helps; undefined: nothing does. */
export function recoveryTrouble({ recovery }: Pick<Topic, 'recovery'>): string | undefined {
    if (recovery?.last_error == null) return undefined
    const error = recovery.last_error.replace(/\.$/, '')
    if (recovery.state === 'backing_off') {
        return `Polling the topic’s origin host fails: ${error}. Repair the host, or correct its URL.`
    }
    if (recovery.waiting === 0) return `Polling the topic’s origin host is delayed: ${error}.`
    const stay = `${counted(recovery.waiting, 'entry', 'entries')} ${recovery.waiting === 1 ? 'stays' : 'stay'}`
    return `${stay} at its origin host: ${error}. Correct that at the host.`
}
