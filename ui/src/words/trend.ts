/* Whether a backlog grows. Only its own measured size tells: the rates of publishing and delivery
 * leave out what is filtered, discarded or given up. */
import type { Stats } from '../api/schema.ts'
import { rate } from './number.ts'

const least = 0.5

function slope({ points, step_seconds: step }: Stats, seconds: number): number {
    const last = points.slice(-(seconds / step + 1))
    return last.length < 2 ? 0 : ((last.at(-1)?.backlog ?? 0) - (last[0]?.backlog ?? 0)) / ((last.length - 1) * step)
}

/** Gives the last minute's change per second, if it has gone on in the last ten seconds. */
export function trend(backlog: number, stats: Stats | undefined): { grows: boolean; words: string } {
    if (backlog === 0 || stats === undefined) return { grows: false, words: '' }
    const minute = slope(stats, 60)
    if (Math.abs(minute) < least || minute * slope(stats, 10) <= 0) return { grows: false, words: 'steady' }
    return { grows: minute > 0, words: `${minute > 0 ? 'growing' : 'shrinking'} by ${rate(Math.abs(minute))}/s` }
}
