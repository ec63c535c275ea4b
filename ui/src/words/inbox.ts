/* What is the matter with a topic's inbox. */
import type { Topic } from '../api/schema.ts'

/** Says what is lost; undefined: nothing is. */
export function inboxTrouble(topic: Pick<Topic, 'inbox_requests'>): string | undefined {
    const trouble = topic.inbox_requests?.trouble
    if (trouble == null) return undefined
    const what = trouble === 'too_large' ? 'has refused a webhook for its size' : 'refuses every webhook'
    return `Its inbox ${what}. Some senders never repeat one.`
}
