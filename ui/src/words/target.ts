/* A publisher's name on the page: its topic and where it sends. */

export interface Named {
    id: number
    name?: string | null
    topic: string
    target: string
    description?: string | null
}

/** For the target of an old attempt that its publisher no longer remembers. */
const forgotten = 'an earlier target'

/** Finds project and topic of a target of Google Cloud Pub/Sub. */
function pubsub(target: string): [project: string, topic: string] | undefined {
    const split = /^projects\/([^/]+)\/topics\/(.+)$/.exec(target)
    return split === null ? undefined : [split[1] ?? '', split[2] ?? '']
}

/** Writes a target without its scheme, query and credentials. */
export function place(target: string): string {
    if (target === '') return forgotten
    const [project, topic] = pubsub(target) ?? []
    if (topic !== undefined) return `${topic} (Pub/Sub, ${project ?? ''})`
    return target
        .replace(/^https?:\/\//i, '')
        .replace(/[?#].*$/s, '')
        .replace(/^[^/@]*@/, '')
        .replace(/\/$/, '')
}

/** Writes the host alone, the token that pulls, or the topic of a target that is no URL. */
export function host(target: string): string {
    if (target === '') return forgotten
    const [, topic] = pubsub(target) ?? []
    if (topic !== undefined) return topic
    if (target.startsWith('pull://')) return target.split('/')[2] ?? target
    return /^https?:/i.test(target) ? (place(target).split('/')[0] ?? target) : target
}

/** Names where one publisher sends. Several may share a host, or even a URL, so it has its `number`. */
export function destination(target: string, number: string): string {
    return `${place(target)} (${number})`
}

/** Writes a publisher's name as plain text, for titles of windows and labels. */
export function publisherName(publisher: Named): string {
    return `${publisher.name == null ? '' : `${publisher.name}: `}${publisher.topic} → ${place(publisher.target)}`
}

/** Writes what follows "the publisher": "“crm”, which delivers from the topic “orders” to crm.example/hooks". */
export function route(publisher: Named): string {
    const which = publisher.name == null ? 'that' : `“${publisher.name}”, which`
    return `${which} delivers from the topic “${publisher.topic}” to ${place(publisher.target)}`
}

/** Returns the address of a topic's page. `topics/new` alone is the form for a new one, and
 * browsers remove `.` and `..` from paths: such old topics have only their messages. */
export function topicPage(name: string): string {
    if (name === '.' || name === '..') return `messages?topic=${name}`
    return name === 'new' ? 'topics/new?show' : `topics/${encodeURIComponent(name)}`
}

/** Checks a publisher's name as storage/model/publisher_name.h does. */
export function isValidName(name: string): boolean {
    const number = /^(\d+\.?\d*(e-?\d+)?|0x([\da-f]+\.?[\da-f]*|\.[\da-f]+)(p-?\d+)?)$/i
    return /^[a-z\d][\w.-]{0,127}$/i.test(name) && !number.test(name)
}

/** Gives a URL without a scheme https://. The node would choose http://, which is not encrypted. */
export function withHttps(typed: string): string {
    return /^([a-z][a-z\d+.-]*:\/|https?:)/i.test(typed) ? typed : `https://${typed}`
}
