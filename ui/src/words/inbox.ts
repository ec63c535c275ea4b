/* What is the matter with a topic's inbox. */
import type { Publisher, Topic } from '../api/schema.ts'

/** Says what is lost; undefined: nothing is. */
export function inboxTrouble(topic: Pick<Topic, 'inbox_requests'>): string | undefined {
    const trouble = topic.inbox_requests?.trouble
    if (trouble == null) return undefined
    const what = trouble === 'too_large' ? 'has refused a webhook that was too large' : 'has refused several webhooks'
    return `The topic’s inbox ${what}. Some senders never retry.`
}

const isSigned = (kind: Topic['inbox'] | undefined): boolean => kind != null && kind !== 'token'

/** Returns whether a change would leave the former sender's secret to check another sender's webhooks. */
export function needsNewSecret(stored: Pick<Topic, 'inbox'>, changes: Partial<Topic>): boolean {
    return isSigned(stored.inbox) && isSigned(changes.inbox) && changes.inbox !== stored.inbox && !('inbox_secret' in changes)
}

/** Says what a change does to a topic's inbox; undefined: its kind stays. */
export function inboxChange(stored: Pick<Topic, 'inbox' | 'messages'>, changes: Partial<Topic>): string | undefined {
    if (stored.inbox === null || changes.inbox === undefined) return undefined
    const senders = changes.inbox === null ? 'Senders get the status 404 from now on.' : 'The former sender’s webhooks are refused from now on.'
    const secret = isSigned(stored.inbox) && !isSigned(changes.inbox) ? ' The signing secret is deleted.' : ''
    return `${senders}${secret}${stored.messages === 0 ? '' : ' Stored webhooks may lose their event type, because the kind of inbox says where it is.'}`
}

/** Says what a publisher signs. The format `original` passes on the signature of an inbox's sender,
 * except that of Standard Webhooks, whose header is made anew. */
export function signs(publisher: Pick<Publisher, 'secret' | 'body_format'>, inbox: Topic['inbox']): string {
    const passesOn = publisher.body_format === 'original' && inbox !== null && inbox !== 'token'
    if (publisher.secret !== null) {
        return `each request with its secret${passesOn && inbox !== 'standard' ? ', and passes on the sender’s signature' : ''}`
    }
    if (!passesOn) return 'nothing'
    return inbox === 'standard' ? 'webhooks with the secret of the inbox' : 'by passing on the sender’s signature'
}
