/* The points of the charts: asked for once, then continued by the events. */
import { useState } from 'preact/hooks'
import type { Stats } from '../api/schema.ts'
import type { Event as ChartEvent } from '../parts/chart.tsx'
import type { Happened } from '../words/happened.ts'
import { now } from './clock.ts'
import { useResource } from './resource.ts'

export interface Range {
    name: string
    minutes: number
}

export const ranges: Range[] = [
    { name: '10 min', minutes: 10 },
    { name: '1 h', minutes: 60 },
    { name: '6 h', minutes: 360 },
    { name: '24 h', minutes: 1440 },
]

export interface Series {
    times: Date[]
    published: number[]
    delivered: number[]
    failed: number[]
    backlog: number[]
}

const mostPoints = 360

/** Turns the points of a range into rates a second. */
export function seriesOf(stats: Stats, minutes: number): Series {
    const end = Date.parse(stats.points.at(-1)?.at ?? '')
    const inside = stats.points.filter((point) => Date.parse(point.at) > end - minutes * 60_000)
    const every = Math.max(1, Math.ceil(inside.length / mostPoints))
    const series: Series = {
        times: [],
        published: [],
        delivered: [],
        failed: [],
        backlog: [],
    }
    for (let from = inside.length % every; from + every <= inside.length; from += every) {
        const group = inside.slice(from, from + every)
        const last = group.at(-1)
        if (last === undefined) break
        const seconds = every * stats.step_seconds
        const sum = (name: 'published' | 'delivered' | 'failed'): number =>
            group.reduce((total, point) => total + point[name], 0) / seconds
        series.times.push(new Date(last.at))
        series.published.push(sum('published'))
        series.delivered.push(sum('delivered'))
        series.failed.push(sum('failed'))
        series.backlog.push(last.backlog)
    }
    return series
}

/** Follows the points of everything, of a publisher or of a topic. */
export function useStats(minutes: number, of: { publisher?: number; topic?: string } = {}) {
    return useResource<Stats>(
        'api/stats',
        { step: minutes <= 10 ? 1 : 60, ...of },
        { poll: true, everyMs: minutes <= 10 ? 2000 : 15_000 },
    )
}

/** How far the charts go back: what the reader chose, else as far as a node that
 * was started lately can tell, and six hours at most. */
export function useRange(): [number, (minutes: number) => void] {
    const [chosen, setChosen] = useState<number | undefined>()
    const since = useStats(1440).data.value?.since
    const age = since === undefined ? Infinity : (now.value.getTime() - Date.parse(since)) / 60_000
    const usual = ranges.find((range) => range.minutes > age)?.minutes ?? 360
    return [chosen ?? Math.min(usual, 360), setChosen]
}

/** Chooses the moments that a chart marks. */
export function marks(happened: Happened[], word: (one: Happened) => string): ChartEvent[] {
    return happened
        .map((one) => ({ at: new Date(one.at), word: word(one) }))
        .filter((one) => one.word !== '')
        .sort((a, b) => a.at.getTime() - b.at.getTime())
}
