/* A message's attributes as text: lines of `name: value`, or a JSON object for those
 * that lines cannot hold. */

type Attributes = Record<string, string>

function readObject(text: string): Attributes {
    try {
        return JSON.parse(text) as Attributes
    } catch {
        throw new Error('Attributes that begin with “{” must be a JSON object.')
    }
}

/** Reads either form. A name ends at the first “: ”, or else at the first colon.
 * @throws Error that names the line */
export function readAttributes(text: string): Attributes {
    if (text.trimStart().startsWith('{')) return readObject(text)
    const read = new Map<string, string>()
    for (const [index, line] of text.split(/\r?\n/).entries()) {
        if (line.trim() === '') continue
        const split = /^\s*(.+?)\s*: (.*)$/.exec(line) ?? /^\s*([^:]+?)\s*:(.*)$/.exec(line)
        if (split === null) throw new Error(`Line ${index + 1} has no “:” between name and value.`)
        const [, name = '', value = ''] = split
        if (read.has(name)) throw new Error(`Line ${index + 1} names “${name}” again.`)
        read.set(name, value)
    }
    return Object.fromEntries(read)
}

/** Writes lines if reading them gives the same attributes again, otherwise JSON. */
export function attributesText(attributes: Attributes): string {
    const lines = Object.entries(attributes)
        .map(([name, value]) => `${name}: ${value}`)
        .join('\n')
    try {
        if (JSON.stringify(readAttributes(lines)) === JSON.stringify(attributes)) return lines
    } catch {
        // The lines cannot even be read.
    }
    return JSON.stringify(attributes, null, 1)
}

/** Says what is wrong with the text; empty if nothing is. */
export function attributesFault(text: string): string {
    try {
        readAttributes(text)
        return ''
    } catch (thrown) {
        return (thrown as Error).message
    }
}
