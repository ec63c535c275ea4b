/* What is the matter with a topic's inbox. */
import type { Publisher, Topic } from '../api/schema.ts'

/** Says what is lost; undefined: nothing is. */
export function inboxTrouble(topic: Pick<Topic, 'inbox_requests'>): string | undefined {
    const trouble = topic.inbox_requests?.trouble
    if (trouble == null) return undefined
    const what = trouble === 'too_large' ? 'has refused a webhook that was too large' : 'has refused several webhooks'
    return `The topic’s inbox ${what}. Some senders never retry.`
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
