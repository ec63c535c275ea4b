/* The type of a message's event, as a link to the messages of the same topic and type. */
import { queryText } from '../api/request.ts'
import type { MessageListed } from '../api/schema.ts'

export function EventType({ of: message }: { of: Pick<MessageListed, 'topic' | 'event_type' | 'event_type_from'> }) {
    const { topic, event_type: type, event_type_from: from } = message
    if (type == null || from == null) return null
    const like = { [`${from.startsWith('/') ? 'field' : 'attr'}.${from}`]: type }
    return (
        <a href={`messages${queryText({ topic, ...like })}`} title={type}>
            <bdi>{type}</bdi>
        </a>
    )
}
