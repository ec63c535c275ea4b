/* Puts the node's sentences into the manual's words. JSON and piped output keep theirs.
 * The command line embeds the same table. It is closed: word a new sentence well where it is made. */
import { nodeTerms, term } from './portal.ts'
import table from './wording.json'

const replacements: Record<string, string> = table.phrases
const causes: Record<string, { sentence: string }> = table.causes
const phrases = new RegExp(
    Object.keys(replacements)
        .map((phrase) => phrase.replace(/[^\w ]/g, '\\$&'))
        .join('|'),
    'g',
)

/** The text must not hold anything that a user or a target wrote. */
export function reworded(text: string): string {
    return nodeTerms(text.replace(phrases, (phrase) => term(replacements[phrase] ?? phrase)))
}

/** Says what the `cause` of a host's trouble means, for a leader before 1.2.0. The table lacks only statuses, such as "answers 503". */
export function causeSentence(cause: string, host: string): string {
    const known = causes[cause]?.sentence
    return (known === undefined ? `HOST ${reworded(cause)}.` : term(known)).replace('HOST', () => host)
}

/** Rewords a diagnosis or a trouble. */
export function withWording<T extends { text: string; advice: string }>(of: T): T {
    return { ...of, text: reworded(of.text), advice: reworded(of.advice) }
}
