/* Puts the node's sentences into the manual's words. JSON and piped output keep theirs.
 * The command line embeds the same table. It is closed: word a new sentence well where it is made. */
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
    return text.replace(phrases, (phrase) => replacements[phrase] ?? phrase)
}

/** Says what the `cause` of a host's trouble means. The table lacks only statuses, such as "answers 503". */
export function causeSentence(cause: string, host: string): string {
    return (causes[cause]?.sentence ?? `HOST ${reworded(cause)}.`).replace('HOST', () => host)
}

/** Rewords a diagnosis or a trouble. */
export function withWording<T extends { text: string; advice: string }>(of: T): T {
    return { ...of, text: reworded(of.text), advice: reworded(of.advice) }
}
