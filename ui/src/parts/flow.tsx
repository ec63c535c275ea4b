/* What goes through and what waits: charts of everything, of a publisher or of a
 * topic. */
import { marks, ranges, seriesOf, useRange, useStats } from '../state/series.ts'
import { markWord, type Happened } from '../words/happened.ts'
import { term } from '../words/portal.ts'
import { Chart, type Line } from './chart.tsx'
import { Loaded } from './loaded.tsx'

const colours = { published: 'soft', delivered: 'good', failed: 'bad' } as const

/** Chooses how far the charts go back. */
function RangeChoice(props: { minutes: number; onChange: (minutes: number) => void }) {
    return (
        <span class="choice" role="group" aria-label="Time">
            {ranges.map((range) => (
                <button
                    type="button"
                    key={range.minutes}
                    aria-pressed={range.minutes === props.minutes}
                    onClick={() => {
                        props.onChange(range.minutes)
                    }}
                >
                    {range.name}
                </button>
            ))}
        </span>
    )
}

export function Flow(props: {
    /** Nothing: everything. */
    of?: { publisher?: number; topic?: string }
    /** What the first chart shows, a second. */
    rates: (keyof typeof colours)[]
    /** What is marked in the second one. */
    happened?: Happened[]
}) {
    const [minutes, setMinutes] = useRange()
    const stats = useStats(minutes, props.of)
    return (
        <section aria-labelledby="flow">
            <div class="head">
                <h2 id="flow">Last {ranges.find((range) => range.minutes === minutes)?.name}</h2>
                <RangeChoice minutes={minutes} onChange={setMinutes} />
            </div>
            <Loaded of={stats} keep>
                {(data) => {
                    const series = seriesOf(data, minutes)
                    return (
                        <div class="charts">
                            <Chart
                                title="Throughput"
                                rates
                                times={series.times}
                                minutes={minutes}
                                lines={props.rates.map((name): Line => ({
                                    name: `${name}/s`,
                                    colour: colours[name],
                                    values: series[name],
                                }))}
                            />
                            <Chart
                                title="Waiting"
                                times={series.times}
                                minutes={minutes}
                                events={marks(props.happened ?? [], markWord)}
                                lines={[
                                    { name: term('messages'), colour: 'link', filled: true, values: series.backlog },
                                ]}
                            />
                        </div>
                    )
                }}
            </Loaded>
        </section>
    )
}
