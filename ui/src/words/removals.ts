/* Which stored messages a change of settings removes. The amounts reveal a forgotten unit.
 * src/cli/commands/change_losses.c has the command line's questions. */
import type { Publisher, Topic } from '../api/schema.ts'
import { setting } from './duration.ts'
import { bytes, upTo } from './number.ts'
import { countedTerm, term } from './portal.ts'

type Limit = number | null | undefined

/** The API takes 0 for no value. */
const limit = (value: Limit): number => (value == null || value === 0 ? Infinity : value)
const isLowered = (before: Limit, after: Limit): boolean => limit(after) < limit(before)
const time = (seconds: Limit): string => setting(limit(seconds))

/** Each removes more than the one before. */
const policies = ['refuse', 'forget_settled', 'drop_oldest']

function byQuota(before: Topic, changes: Partial<Topic>): string[] {
    const after = { ...before, ...changes }
    const isReset = 'max_backlog_bytes' in changes && limit(after.max_backlog_bytes) === Infinity
    const quota = limit(isReset ? before.default_backlog_bytes : after.max_backlog_bytes)
    const isTighter = isLowered(before.max_backlog_bytes, quota) || policies.indexOf(after.when_full) > policies.indexOf(before.when_full)
    const drops = after.when_full === 'drop_oldest'
    const removes = drops || (after.when_full !== 'refuse' && before.publishers > 0)
    if (!isTighter || !removes || before.bytes <= 0.9 * quota) return []
    const which = drops ? 'messages are removed, even undelivered ones' : 'delivered, discarded or filtered messages are removed'
    return [`To fit a quota of ${bytes(quota)}, its oldest ${which}.`]
}

function retention({ retention_seconds: own, default_retention_seconds: usual }: Topic): Limit {
    return limit(own) === Infinity ? usual : own
}

function byRetention(before: Topic, after: Topic): string[] {
    if (!isLowered(retention(before), retention(after))) return []
    const kept = time(retention(after))
    return [
        before.publishers === 0
            ? `It has no publisher, so messages that are older than ${kept} are removed undelivered.`
            : `Messages that no publisher has needed for ${kept} are removed.`,
    ]
}

/** Gives '' if the change removes nothing. */
export function topicRemovals(before: Topic, changes: Partial<Topic>): string {
    const sentences = [...byQuota(before, changes), ...byRetention(before, { ...before, ...changes })]
    if (sentences.length === 0 || before.messages === 0) return ''
    return [`The topic stores ${bytes(before.bytes)} in ${countedTerm(before.messages, 'message')}.`, ...sentences, 'This can’t be undone.'].join(' ')
}

/** An expired message is a dead letter, so only dead_letter_seconds makes expiry a loss. */
function byDiscarding(before: Publisher, changes: Partial<Publisher>): string[] {
    const { dead_letter_seconds: kept, expire_after_seconds: expiry } = { ...before, ...changes }
    const discardsSooner = isLowered(before.dead_letter_seconds, kept)
    const losesWaiting =
        before.backlog > 0 && limit(kept) + limit(expiry) < Infinity && (discardsSooner || isLowered(before.expire_after_seconds, expiry))
    if (!losesWaiting && !(discardsSooner && before.dead > 0)) return []
    return [
        term`The publisher has ${upTo(before)}${countedTerm(before.backlog, 'waiting message')} and ${countedTerm(before.dead, 'dead letter')}.`,
        ...(losesWaiting ? [term`Waiting messages become dead letters at the age of ${time(expiry)}.`] : []),
        term`Dead letters are discarded after ${time(kept)}, and are then removed like delivered messages.`,
    ]
}

function byCollapsing(before: Publisher, changes: Partial<Publisher>): string[] {
    const begins = limit(before.collapse_seconds) === Infinity && limit(changes.collapse_seconds) < Infinity
    if (!begins || before.backlog < 2) return []
    return [term`Of ${upTo(before) || 'the '}${countedTerm(before.backlog, 'waiting message')}, only the latest of each ordering key is sent. The others are skipped.`]
}

/** Gives '' if the change removes nothing. */
export function publisherRemovals(before: Publisher, changes: Partial<Publisher>): string {
    return [...byDiscarding(before, changes), ...byCollapsing(before, changes)].join(' ')
}

/** Returns whether the change leaves all messages stored, although it skips some. */
export function onlySkips(before: Publisher, changes: Partial<Publisher>): boolean {
    return byDiscarding(before, changes).length === 0
}
