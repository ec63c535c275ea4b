/* The type of a message's event, as a link to the messages of the same topic and type. */
import { queryText } from '../api/request.ts'
import type { MessageListed } from '../api/schema.ts'

type Typed = Pick<MessageListed, 'topic' | 'event_type' | 'event_type_from'>

export const typeOf = (message: Typed): string => message.event_type ?? ''

export function EventType({ of: message }: { of: Typed }) {
    const { topic } = message
    const type = typeOf(message)
    const from = message.event_type_from ?? 'type'
    if (type === '') return null
    const like = { [`${from.startsWith('/') ? 'field' : 'attr'}.${from}`]: type }
    return (
        <a href={`messages${queryText({ topic, ...like })}`} title={type}>
            <bdi>{type}</bdi>
        </a>
    )
}
