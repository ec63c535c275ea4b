/* The Overview's counts of the last day. A node counts in memory, so they begin with its start. */
import type { Stats } from '../api/schema.ts'
import { moment, type Zone } from './duration.ts'

const dayMs = 24 * 3_600_000

export interface Day {
    published: number
    dead: number
    /** "in 24 h", or "since 18:20:14" if the node has started later. */
    during: string
}

/** Adds up the points of whole minutes, and the seconds of the minute that is running. */
export function lastDay(minutes: Stats, seconds: Stats | undefined, now: Date, zone: Zone): Day {
    const end = minutes.points.at(-1)?.at
    const all = seconds?.points ?? []
    // The first second at or after the end of a minute has been counted in that minute.
    const running = end === undefined ? all : all.filter((point) => point.at >= end).slice(1)
    const points = [...minutes.points, ...running].filter(
        (point) => now.getTime() - Date.parse(point.at) < dayMs,
    )
    const began = new Date(minutes.since)
    return {
        published: points.reduce((sum, point) => sum + point.published, 0),
        dead: points.reduce((sum, point) => sum + point.dead, 0),
        during: now.getTime() - began.getTime() < dayMs ? `since ${moment(began, now, zone)}` : 'in 24 h',
    }
}
