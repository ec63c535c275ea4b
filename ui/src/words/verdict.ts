/* The first thing that a publisher's page says: what is the matter, what it
 * means for the messages, and what happens next. */
import type { Publisher } from '../api/schema.ts'
import { phrase } from './answer.ts'
import { age, moment, type Zone } from './duration.ts'
import { counted, rate } from './number.ts'
import { isLimited, standing, type Mark, type Tone } from './reason.ts'

export interface Verdict {
    mark: Mark
    tone: Tone
    title: string
    text: string
    /** The button that makes it go on, if a person can. */
    remedy: 'try' | 'resume' | undefined
}

function waiting(publisher: Publisher): string {
    const messages = counted(publisher.backlog, 'message')
    const one = publisher.backlog === 1
    if (publisher.backlog === 0) return 'Nothing waits.'
    const back =
        ((publisher.latency_ms ?? 0) * publisher.backlog) / Math.max(1, publisher.max_in_flight)
    const takes = back < 60_000 ? '' : `; that will take about ${age(back)}`
    return `Nothing is lost. ${messages} ${one ? 'waits and follows by itself' : 'wait and follow by themselves'} once a request gets through${takes}.`
}

function failing(publisher: Publisher, since: string): string {
    const error = publisher.last_error
    if (error === null) return `The target has failed since ${since}`
    if (error.status !== null) return `The target has answered ${error.status} since ${since}`
    const said: Record<string, string> = {
        timeout: 'The target has not answered in time',
        connect: 'The target has taken no connections',
        dns: 'The target’s name has had no address',
        tls: 'There has been no secure connection to the target',
        policy: 'The target’s address has not been allowed',
    }
    return `${said[error.class] ?? 'The target has failed'} since ${since}`
}

/** Says how a publisher is, for the top of its page. */
export function verdict(publisher: Publisher, now: Date, zone: Zone): Verdict {
    const stands = standing(publisher, now, zone)
    const base = { mark: stands.mark, tone: stands.tone }
    const since =
        publisher.state_since === null
            ? 'just now'
            : moment(new Date(publisher.state_since), now, zone)
    const retries = publisher.retrying > 0 ? 'try' : undefined
    switch (publisher.state) {
        case 'circuit_open':
            return {
                ...base,
                title: failing(publisher, since),
                text: `Its circuit is open: several attempts had failed in a row, so that only single ones are made now. ${waiting(publisher)}`,
                remedy: 'try',
            }
        case 'paused': {
            const who =
                publisher.paused_by === 'anonymous' ? '' : ` by ${publisher.paused_by ?? 'the target'}`
            const comes = publisher.published_per_second ?? 0
            const grows = comes > 0 ? ` ${rate(comes)} a second come.` : ''
            return {
                ...base,
                title: `Paused${who} since ${since}`,
                text: `${stands.why.replace(/”$/, '”.')} ${
                    publisher.backlog === 0
                        ? 'Nothing waits yet'
                        : `${counted(publisher.backlog, 'message')} ${publisher.backlog === 1 ? 'waits' : 'wait'} until it is resumed`
                }.${grows} Nothing is lost.`.trim(),
                remedy: 'resume',
            }
        }
        case 'throttled':
            return {
                ...base,
                title: `Throttled since ${since}`,
                text: `${stands.why} ${publisher.backlog === 0 ? '' : `${counted(publisher.backlog, 'message')} ${publisher.backlog === 1 ? 'waits' : 'wait'}.`}`,
                remedy: isLimited(publisher) ? retries : 'try',
            }
        case 'active':
            break
    }
    if (stands.held) {
        return {
            ...base,
            title: stands.word === 'Catches up' ? 'It catches up' : 'It is slower than messages arrive',
            text: stands.why,
            remedy: retries,
        }
    }
    const last = publisher.last_error
    if (publisher.dead > 0) {
        const one = publisher.dead === 1
        return {
            mark: 'square',
            tone: 'hold',
            title: `It delivers, but ${counted(publisher.dead, 'message')} ${one ? 'was' : 'were'} given up`,
            text: `${one ? 'It is a dead letter and is' : 'They are dead letters and are'} kept until somebody sends ${one ? 'it' : 'them'} again or discards ${one ? 'it' : 'them'}.`,
            remedy: retries,
        }
    }
    if (publisher.backlog === 0 && publisher.last_delivered_at === null && last === null) {
        return {
            mark: 'ring',
            tone: 'soft',
            title: 'It is ready',
            text: 'No message has come for it yet.',
            remedy: retries,
        }
    }
    return {
        mark: 'disc',
        tone: 'good',
        title: 'It delivers normally',
        text: `${publisher.backlog === 0 ? 'Nothing waits.' : `${counted(publisher.backlog, 'message')} on the way.`}${
            last?.status == null || publisher.retrying === 0
                ? ''
                : ` ${counted(publisher.retrying, 'message')} had ${last.status} ${phrase(last.status)} and will be tried again.`
        }`,
        remedy: retries,
    }
}
