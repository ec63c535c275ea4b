/* The last ten searches. They may name a person, and the node cannot erase them here. So they are kept
 * only in this tab's memory, and only until the tab hears of an erasure, or could miss one. */
import { effect } from '@preact/signals'
import { onEvent } from '../api/events.ts'
import { stream } from './connection.ts'

const kept = 10
let searches: string[] = []

function forget(): void {
    searches = []
}

onEvent('erased', forget)
onEvent('reset', forget)
effect(() => {
    if (stream.value !== 'live') forget()
})
// Versions before 3.0 have stored them.
localStorage.removeItem('searches')

/** Gives the last searches, the newest first. */
export function lastSearches(): string[] {
    return searches
}

export function rememberSearch(text: string): void {
    if (text.trim() !== '' && stream.peek() === 'live') searches = [text, ...searches.filter((one) => one !== text)].slice(0, kept)
}
