/* What went wrong with a request, in the API's own words (RFC 9457). */
import { position, sentence } from '../words/sentence.ts'

export interface Fault {
    /** JSON pointer into the body; null for a parameter or header. */
    pointer: string | null
    parameter?: string
    detail: string
}

export class Problem extends Error {
    /** 0: there was no answer. */
    readonly status: number
    readonly code: string
    readonly faults: Fault[]
    readonly requestId: string | undefined

    constructor(
        status: number,
        code: string,
        detail: string,
        faults: Fault[] = [],
        requestId?: string,
    ) {
        super(detail)
        this.name = 'Problem'
        this.status = status
        this.code = code
        this.faults = faults
        this.requestId = requestId
    }

    /** Nobody knows whether the change was made: there was no answer, or a 504. */
    get unknownOutcome(): boolean {
        return this.code === 'no_connection' || this.status === 504
    }

    /** Asked again, the node would say the same. */
    get lasts(): boolean {
        return this.status >= 400 && this.status < 500 && ![401, 429].includes(this.status)
    }
}

function withName({ pointer, parameter, detail }: Fault): string {
    const name = (parameter ?? position(pointer ?? '')).replaceAll('_', ' ')
    return name === '' ? detail : `${name.charAt(0).toUpperCase()}${name.slice(1)}: ${detail}`
}

/** Refuses a form as the API would. `faults` has a sentence for each wrong field, by the field's name. */
export function refusal(faults: Record<string, string>): Problem {
    const all = Object.entries(faults).map(([name, detail]) => ({ pointer: `/${name}`, detail }))
    return new Problem(400, 'invalid', all.map(withName).join(' '), all)
}

/** Reads an error's body; what is no problem document is shown as text. */
export function problemOf(status: number, body: string, requestId: string | undefined): Problem {
    try {
        const read = JSON.parse(body) as {
            code?: string
            detail?: string
            errors?: Fault[]
        }
        if (typeof read.detail === 'string') {
            const faults = (read.errors ?? []).map((fault) => ({
                ...fault,
                detail: sentence(fault.detail),
            }))
            // Such a detail only repeats the faults, as in "topic: is invalid: it does not exist".
            const detail = faults.length > 0 && /^\S+: /.test(read.detail) ? faults.map(withName).join(' ') : sentence(read.detail)
            return new Problem(status, read.code ?? '', detail, faults, requestId)
        }
    } catch {
        // A proxy's page, or the text of a probe.
    }
    const text = /^\s*</.test(body) ? '' : body.trim().slice(0, 300)
    return new Problem(status, '', text || `The server returned ${status}.`, [], requestId)
}

/** Makes a Problem of whatever was thrown. */
export function asProblem(thrown: unknown): Problem {
    if (thrown instanceof Problem) return thrown
    return new Problem(0, 'defect', thrown instanceof Error ? thrown.message : String(thrown))
}
