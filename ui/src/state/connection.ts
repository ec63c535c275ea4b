/* Whether the node answers, and whether a token is missing: told by every
 * request, shown by the frame. */
import { signal } from '@preact/signals'

/** Since when there has been no answer; undefined: there is one. */
export const lostSince = signal<Date | undefined>()

/** For each thing on the page that is not kept current now, when it was loaded. */
export const outdated = signal<ReadonlyMap<object, Date>>(new Map())

/** Notes that something is out of date, or with undefined that it is current again. */
export function setOutdated(thing: object, loadedAt: Date | undefined): void {
    const all = new Map(outdated.peek())
    if (all.get(thing) === loadedAt) return
    if (loadedAt === undefined) all.delete(thing)
    else all.set(thing, loadedAt)
    outdated.value = all
}

/** A request was answered with 401: sign in again. */
export const signedOut = signal(false)

/** How often the session was found good. A request from before the last time may have had an older cookie. */
export const sessionChecks = signal(0)

/** The topics of the customer whose portal the page shows; undefined: it is no portal. */
export const shownAccount = signal<string | undefined>()

/** The browser's cookie now belongs to another customer, whose pages would look just like this one's. */
export const otherAccount = signal(false)

/** No node leads: answers come from what this node knows. */
export const leaderless = signal(false)

/** How changes reach the page: by the stream of events, or by asking. */
export const stream = signal<'live' | 'asking'>('asking')
