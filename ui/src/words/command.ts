/* The same search as a command: for curl, and for the command line of the
 * program. Users' text is quoted for a shell. */

/** Quotes a text for a POSIX shell. */
export function shellQuote(text: string): string {
    return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replace(/'/g, `'\\''`)}'`
}

const flags: Record<string, string> = {
    topic: '-t',
    publisher: '-p',
    state: '-s',
    key: '-k',
    q: '-q',
    event_type: '--event-type',
    site: '--site',
    origin_id: '--origin-id',
    class: '--class',
    status: '--status',
    order: '--order',
    received_from: '--received-from',
    received_to: '--received-to',
    processed_from: '--processed-from',
    processed_to: '--processed-to',
}

/** Writes a search as `postoffice search …`. */
export function searchCommand(parameters: Iterable<[string, string]>): string {
    const words = ['postoffice', 'search']
    for (const [name, value] of parameters) {
        if (name.startsWith('attr.')) words.push('-a', `${name.slice(5)}=${value}`)
        else if (name.startsWith('field.')) words.push('-f', `${name.slice(6)}=${value}`)
        else if (name in flags) words.push(flags[name] ?? '', value)
    }
    return words.map(shellQuote).join(' ')
}

/** Writes a request for curl; the token comes from the environment. */
export function curl(
    url: string,
    how: { method?: string; json?: string; more?: string[]; token: boolean },
): string {
    const words = ['curl']
    if (how.method !== undefined) words.push('-X', how.method)
    const auth = how.token ? ' -H "Authorization: Bearer $POSTOFFICE_TOKEN"' : ''
    const body =
        how.json === undefined
            ? ''
            : ` --json ${shellQuote(how.json)}`
    return `${words.join(' ')}${auth}${body} ${[...(how.more ?? []), url].map(shellQuote).join(' ')}`
}
