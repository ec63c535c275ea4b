/* Which messages a change of settings removes or refuses. The amounts reveal a forgotten unit.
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

function quotaAfter(before: Topic, changes: Partial<Topic>): number {
    const { max_backlog_bytes: quota } = { ...before, ...changes }
    const isReset = 'max_backlog_bytes' in changes && limit(quota) === Infinity
    return limit(isReset ? before.default_backlog_bytes : quota)
}

function byQuota(before: Topic, changes: Partial<Topic>): string[] {
    const after = { ...before, ...changes }
    const quota = quotaAfter(before, changes)
    const isTighter = isLowered(before.max_backlog_bytes, quota) || policies.indexOf(after.when_full) > policies.indexOf(before.when_full)
    const drops = after.when_full === 'drop_oldest'
    const removes = drops || (after.when_full !== 'refuse' && before.publishers > 0)
    if (!isTighter || !removes || before.bytes <= 0.9 * quota) return []
    const which = drops ? 'messages are removed, even undelivered ones' : 'delivered, discarded or filtered messages are removed'
    return [`To fit a quota of ${bytes(quota)}, its oldest ${which}.`]
}

/** Returns whether the topic would refuse another message of its mean size, even with all its deliveries settled. */
function isShut(topic: Topic, quota: number): boolean {
    const stored = topic.messages + topic.scheduled
    const removes = topic.when_full === 'drop_oldest' || (topic.when_full !== 'refuse' && topic.publishers > 0)
    const kept = removes ? topic.scheduled : stored
    return stored > 0 && ((kept + 1) * topic.bytes) / stored > quota
}

function byRefusing(before: Topic, changes: Partial<Topic>): string[] {
    const quota = quotaAfter(before, changes)
    const shuts = isShut({ ...before, ...changes }, quota) && !isShut(before, limit(before.max_backlog_bytes))
    if (shuts) return [`With a quota of ${bytes(quota)}, it refuses new messages.`]
    const mayShut = before.messages > 0 && byQuota(before, changes).length > 0 && { ...before, ...changes }.when_full !== 'drop_oldest'
    return mayShut ? ['If undelivered messages fill the quota, new ones are refused.'] : []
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

function byRemoving(before: Topic, changes: Partial<Topic>): string[] {
    const sentences = [...byQuota(before, changes), ...byRetention(before, { ...before, ...changes })]
    return sentences.length === 0 || before.messages === 0 ? [] : [...sentences, 'This can’t be undone.']
}

/** Gives '' if the change removes and refuses nothing. */
export function topicRemovals(before: Topic, changes: Partial<Topic>): string {
    const sentences = [...byRemoving(before, changes), ...byRefusing(before, changes)]
    if (sentences.length === 0) return ''
    return [`The topic stores ${bytes(before.bytes)} in ${countedTerm(before.messages + before.scheduled, 'message')}.`, ...sentences].join(' ')
}

/** What a change does to messages. One that removes some may also do more. */
export type Harm = 'remove' | 'skip' | 'refuse'

export function topicHarm(before: Topic, changes: Partial<Topic>): Harm {
    return byRemoving(before, changes).length === 0 ? 'refuse' : 'remove'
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

export function publisherHarm(before: Publisher, changes: Partial<Publisher>): Harm {
    return byDiscarding(before, changes).length === 0 ? 'skip' : 'remove'
}
