/* Moments as people type them, in the zone that the page shows. */
import { day, moment, type Zone } from './duration.ts'

const weekdays = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday']
const dayMs = 86_400_000
const months = ['january', 'february', 'march', 'april', 'may', 'june', 'july', 'august', 'september', 'october', 'november', 'december']
/** M alone is none of them, because it may mean months. */
const spans: [RegExp, number][] = [
    [/^ms$/i, 1],
    [/^(s|secs?|seconds?)$/i, 1000],
    [/^m$/, 60_000],
    [/^(mins?|minutes?)$/i, 60_000],
    [/^(h|hours?)$/i, 3_600_000],
    [/^(d|days?)$/i, dayMs],
]

/** A span of time: its first moment, and the first one after it. */
export interface Span {
    from: Date
    to: Date
}

function dayStart(at: Date, zone: Zone): Date {
    const start = new Date(at)
    if (zone.utc) start.setUTCHours(0, 0, 0, 0)
    else start.setHours(0, 0, 0, 0)
    return start
}

/** Moves by whole days, of which two a year have 23 or 25 hours. */
function addDays(at: Date, days: number, zone: Zone): Date {
    const moved = new Date(at)
    if (zone.utc) moved.setUTCDate(moved.getUTCDate() + days)
    else moved.setDate(moved.getDate() + days)
    return moved
}

/** Finds a weekday by its first letters; -1: it is none. */
function weekdayOf(text: string): number {
    return text.length >= 3 ? weekdays.findIndex((name) => name.startsWith(text)) : -1
}

function readDay(text: string, now: Date, zone: Zone): Date | undefined {
    const today = dayStart(now, zone)
    if (text === 'today') return today
    if (text === 'tomorrow') return addDays(today, 1, zone)
    if (text === 'yesterday') return addDays(today, -1, zone)
    const wanted = weekdayOf(text)
    if (wanted >= 0) {
        const weekday = zone.utc ? today.getUTCDay() : today.getDay()
        return addDays(today, -((weekday - wanted + 7) % 7 || 7), zone)
    }
    const numbers = /^(\d{4})-(\d{1,2})-(\d{1,2})$/.exec(text)
    if (numbers !== null) return dayOf(Number(numbers[1]), Number(numbers[2]), Number(numbers[3]), zone)
    // As the page writes it: "tue 15 dec" in this year, or "3 mar 2025".
    const [, name, day = '', month = '', year] = /^(?:([a-z]+),? )?(\d{1,2}) ([a-z]{3,})(?: (\d{4}))?$/.exec(text) ?? []
    const thisYear = zone.utc ? now.getUTCFullYear() : now.getFullYear()
    const read = dayOf(Number(year ?? thisYear), months.findIndex((one) => one.startsWith(month)) + 1, Number(day), zone)
    return name === undefined || weekdayOf(name) === (zone.utc ? read?.getUTCDay() : read?.getDay()) ? read : undefined
}

function dayOf(year: number, month: number, day: number, zone: Zone): Date | undefined {
    const read = zone.utc
        ? new Date(Date.UTC(year, month - 1, day))
        : new Date(year, month - 1, day)
    // The 30th of February would be a day in March, and a month 13 in the next year.
    const back = zone.utc
        ? [read.getUTCMonth(), read.getUTCDate()]
        : [read.getMonth(), read.getDate()]
    return back[0] === month - 1 && back[1] === day ? read : undefined
}

/** Reads a span: "tuesday", "17:05", "2026-12-15", "yesterday 17:05",
 * "Tue 15 Dec 17:05:58", "2026-12-15T17:05:58.171Z". A time alone is today's, or yesterday's if it is
 * still to come today. */
export function readSpan(text: string, now: Date, zone: Zone): Span | undefined {
    const typed = text.trim()
    const exact = /^(\d{4}-\d\d-\d\d)[T ](?!24)\d\d:[\d:.]+(Z|[+-]\d\d:?\d\d)$/i.exec(typed)
    if (exact !== null) {
        const at = new Date(typed)
        return Number.isNaN(at.getTime()) || readDay(exact[1] ?? '', now, { utc: true }) === undefined
            ? undefined
            : { from: at, to: new Date(at.getTime() + 1) }
    }
    const split =
        /^(.*?)(?:(?:^|[ T])(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d{1,3}))?)?)?$/i.exec(typed)
    const date = (split?.[1] ?? '').trim().toLowerCase()
    if (split?.[2] === undefined) {
        const from = readDay(date, now, zone)
        return from === undefined ? undefined : { from, to: addDays(from, 1, zone) }
    }
    const [hour, minute, second] = [Number(split[2]), Number(split[3]), Number(split[4] ?? 0)]
    if (hour > 23 || minute > 59 || second > 59) return undefined
    const start = date === '' ? dayStart(now, zone) : readDay(date, now, zone)
    if (start === undefined) return undefined
    const millisecond = Number((split[5] ?? '0').padEnd(3, '0'))
    const set = (day: Date): Date => {
        const at = new Date(day)
        if (zone.utc) at.setUTCHours(hour, minute, second, millisecond)
        else at.setHours(hour, minute, second, millisecond)
        return at
    }
    let from = set(start)
    if (date === '' && from > now) from = set(addDays(start, -1, zone))
    const length = split[5] !== undefined ? 1 : split[4] !== undefined ? 1000 : 60_000
    return { from, to: new Date(from.getTime() + length) }
}

/** Reads a moment to come: a time alone is the next one, not the last, and so is a
 * weekday. undefined: it is no time, or has passed. */
export function readNext(text: string, now: Date, zone: Zone): Date | undefined {
    const last = readSpan(text, now, zone)?.from
    if (last === undefined || last > now) return last
    const [first = ''] = text.trim().toLowerCase().split(/\s/)
    const hasDate = /\d [a-z]{3}/i.test(text)
    const days = first.includes(':') && !first.includes('-') ? 1 : weekdayOf(first) >= 0 && !hasDate ? 7 : 0
    // A weekday's last time was a week ago, so today's may have passed too.
    return [1, 2].map((turns) => addDays(last, turns * days, zone)).find((next) => next > now)
}

/** Gives examples of moments to come. */
export function nextExamples(now: Date, zone: Zone): string {
    return `17:05, tomorrow 09:00 or ${typedMoment(addDays(now, 30, zone), now, zone).slice(0, 10)}T17:05`
}

/** Writes a typed moment with its day, which is often what was misunderstood: "today at 10:00". */
export function understood(at: Date, now: Date, zone: Zone): string {
    const date = day(at, now, zone)
    return `${date === '' ? 'today' : `on ${date}`} at ${moment(at, at, zone).replace(/:00$/, '')}${zone.utc ? ' UTC' : ''}`
}

/** Refuses a range that ends before it begins; empty if it does not. */
export function reversal(from: Date | undefined, to: Date | undefined, now: Date, zone: Zone): string {
    if (from === undefined || to === undefined || from <= to) return ''
    return `The range would begin ${understood(from, now, zone)}, but end ${understood(to, now, zone)}.`
}

/** Reads a duration, also as the page writes it: "30min", "7 days", "2 h 14 min", "0.8 s". */
export function readAgo(text: string): number | undefined {
    // "1.000" may mean a thousand.
    const part = /(\d+(?:\.\d\d?)?)\s*([a-z]+)\s*/giy
    const parts = [...text.trim().matchAll(part)]
    if (parts.length === 0 || parts.map(([whole]) => whole).join('') !== text.trim()) return undefined
    const amounts = parts.map(([, amount, unit = '']) => Number(amount) * (spans.find(([names]) => names.test(unit))?.[1] ?? NaN))
    const ms = Math.round(amounts.reduce((sum, one) => sum + one))
    // More would lead to a date that cannot be written.
    return ms <= 1000 * 365 * 86_400_000 ? ms : undefined
}

/** Writes a moment as it would be typed: short for today, else with its date. */
export function typedMoment(at: Date, now: Date, zone: Zone): string {
    const two = (value: number, width = 2): string => String(value).padStart(width, '0')
    const [year, month, day, hour, minute, second, ms] = zone.utc
        ? [
              at.getUTCFullYear(),
              at.getUTCMonth(),
              at.getUTCDate(),
              at.getUTCHours(),
              at.getUTCMinutes(),
              at.getUTCSeconds(),
              at.getUTCMilliseconds(),
          ]
        : [
              at.getFullYear(),
              at.getMonth(),
              at.getDate(),
              at.getHours(),
              at.getMinutes(),
              at.getSeconds(),
              at.getMilliseconds(),
          ]
    let time = `${two(hour)}:${two(minute)}`
    if (second > 0 || ms > 0) time += `:${two(second)}`
    if (ms > 0) time += `.${two(ms, 3)}`
    const today = dayStart(now, zone).getTime() === dayStart(at, zone).getTime() && at <= now
    return today ? time : `${String(year)}-${two(month + 1)}-${two(day)}T${time}`
}
