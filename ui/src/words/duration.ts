/* Durations and moments as people read them: two parts of a duration at most,
 * the day of a moment only when it is another one than today. */

const units: [string, number][] = [
    ['day', 86_400_000],
    ['h', 3_600_000],
    ['min', 60_000],
    ['s', 1000],
]

/** Writes a duration: 2 h 14 min, 38 s, 0.8 s, 41 ms. */
export function duration(ms: number): string {
    if (ms < 1000) return `${String(Math.max(0, Math.round(ms)))} ms`
    if (ms < 9950 && ms % 1000 !== 0) {
        return `${String(Number((ms / 1000).toFixed(1)))} s`
    }
    ms = Math.round(ms / 1000) * 1000
    for (const [index, [name, size]] of units.entries()) {
        const whole = Math.floor(ms / size)
        if (whole === 0) continue
        const next = units[index + 1]
        const rest = next === undefined ? 0 : Math.floor((ms - whole * size) / next[1])
        // Seconds say nothing beside ten minutes, nor hours beside ten days.
        const second =
            next === undefined || rest === 0 || whole >= 10
                ? ''
                : ` ${String(rest)} ${next[0]}`
        const plural = name === 'day' && whole > 1 ? 's' : ''
        return `${String(whole)} ${name}${plural}${second}`
    }
    return '0 s'
}

/** Writes a setting's seconds, which are never rounded: 10 days 12 h. */
export function setting(seconds: number): string {
    const amounts = units.map(([, size], index) => Math.floor(((seconds * 1000) % (units[index - 1]?.[1] ?? Infinity)) / size) * size)
    return amounts.filter((ms) => ms > 0).map(duration).join(' ') || '0 s'
}

/** Writes an age, which is never more exact than a second. */
export function age(ms: number): string {
    return duration(Math.max(0, Math.floor(ms / 1000) * 1000) || 0).replace(/^0 ms$/, '0 s')
}

export interface Zone {
    utc: boolean
}

const formats = new Map<string, Intl.DateTimeFormat>()

function parts(at: Date, zone: Zone): Record<string, string> {
    const key = zone.utc ? 'UTC' : 'local'
    let format = formats.get(key)
    if (format === undefined) {
        format = new Intl.DateTimeFormat('en-GB', {
            weekday: 'short',
            day: 'numeric',
            month: 'short',
            year: 'numeric',
            hour: '2-digit',
            minute: '2-digit',
            second: '2-digit',
            hourCycle: 'h23',
            ...(zone.utc ? { timeZone: 'UTC' } : {}),
        })
        formats.set(key, format)
    }
    return Object.fromEntries(format.formatToParts(at).map((part) => [part.type, part.value]))
}

/** Writes the day of a moment, empty for today: "Tue 15 Dec", "3 Mar 2025". */
export function day(at: Date, now: Date, zone: Zone): string {
    const then = parts(at, zone)
    const today = parts(now, zone)
    if (then.year !== today.year) return `${then.day ?? ''} ${then.month ?? ''} ${then.year ?? ''}`
    if (then.month === today.month && then.day === today.day) return ''
    return `${then.weekday ?? ''} ${then.day ?? ''} ${then.month ?? ''}`
}

/** Writes a moment: "17:05:58", "Tue 15 Dec 17:05:58", with milliseconds if asked. */
export function moment(
    at: Date,
    now: Date,
    zone: Zone,
    exact: 'minutes' | 'seconds' | 'milliseconds' = 'seconds',
): string {
    const then = parts(at, zone)
    let time = `${then.hour ?? ''}:${then.minute ?? ''}`
    if (exact !== 'minutes') time += `:${then.second ?? ''}`
    if (exact === 'milliseconds') {
        time += `.${String(at.getUTCMilliseconds()).padStart(3, '0')}`
    }
    const date = day(at, now, zone)
    return date === '' ? time : `${date} ${time}`
}
