/* The portal's words: a customer has endpoints, and has never heard of publishers. */

const theirs: Record<string, string> = {
    publisher: 'endpoint',
    Publisher: 'Endpoint',
    target: 'endpoint',
    ambiguous: 'unconfirmed',
    Ambiguous: 'Unconfirmed',
}

/** What users wrote stays: it is in quotes, follows the word "key", or is a part of a name or URL. */
const ours = /“[^]*”|'[^' ]*'|key \S+|(?<=^|[\s(])([Aa] )?([Pp]ublisher|target|[Aa]mbiguous)(?=(?:s|[’']s)?[.,:?)]*(?:\s|$))/g

/** Rewrites a sentence of the web admin or of the node. */
export function inCustomersWords(text: string): string {
    return text.replace(ours, (whole, article: string | undefined, word: string | undefined) =>
        word === undefined ? whole : `${article?.replace(' ', 'n ') ?? ''}${theirs[word] ?? word}`,
    )
}
