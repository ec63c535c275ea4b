/* The bytes that a message was published with. A webhook's signature fits only those. */
import type { Message } from '../api/schema.ts'
import { member } from './json.ts'

export interface Original {
    bytes: Uint8Array<ArrayBuffer>
    /** The bytes as text, or in base64 if they are none. */
    text: string
    extension: string
}

/** Cuts the payload out of the response with a message. The node writes no white space of its own. */
export function payloadOf(response: string): string {
    return member(member(response, 'data') ?? '', 'payload', true) ?? 'null'
}

/** An inbox keeps a body that is no JSON in a string. */
export function original(payload: string, encoding: Message['payload_encoding']): Original {
    const kept: unknown = encoding === 'text' || encoding === 'base64' ? JSON.parse(payload) : undefined
    if (typeof kept !== 'string') return { bytes: new TextEncoder().encode(payload), text: payload, extension: 'json' }
    if (encoding === 'text') return { bytes: new TextEncoder().encode(kept), text: kept, extension: 'txt' }
    return { bytes: Uint8Array.from(atob(kept), (byte) => byte.charCodeAt(0)), text: kept, extension: 'bin' }
}
