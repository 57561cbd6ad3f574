import { Fragment } from 'preact'
import type { Sample } from '../api/history.ts'
import { usePolled } from './calls.ts'
import { currentOf } from './certainty.ts'
import { numberText, rateText, sizeText, timeText } from './format.ts'
import { Problem } from './parts.tsx'

interface Series {
  readonly name: string
  readonly samples: readonly Sample[]
  /** Replaces the colour that its position gives it. */
  readonly tone?: 'good' | 'bad'
}

/** The box that the lines of a chart are drawn in. */
interface Scale {
  readonly start: number
  readonly end: number
  readonly peak: number
}

const clockText = (timestamp: number) => timeText(timestamp).slice(11, 19)
/** Twice the shortest time between two samples. */
const maxPresentAgeMs = 4000
const seriesTones = ['accent', 'good']

function scaleOf(series: readonly Series[]): Scale {
  const samples = series.flatMap((each) => each.samples)
  const times = samples.map(([timestamp]) => timestamp)
  return { start: Math.min(...times), end: Math.max(...times), peak: Math.max(1, ...samples.map(([, value]) => value)) }
}

/** Splits the samples at the gaps. */
function stretchesOf(samples: readonly Sample[]): Sample[][] {
  const stretches: Sample[][] = []
  for (const sample of samples) {
    const [, , isAfterGap] = sample
    if (isAfterGap || stretches.length === 0) stretches.push([])
    stretches.at(-1)!.push(sample)
  }
  return stretches
}

/** The times in which no series has samples, because no page was open to ask for them. */
function gapsOf(series: readonly Series[]): (readonly [start: number, end: number])[] {
  const stretches = series.flatMap(({ samples }) => stretchesOf(samples)).sort((a, b) => a[0]![0] - b[0]![0])
  const gaps: [number, number][] = []
  let end: number | undefined
  for (const stretch of stretches) {
    // The series of one chart are sampled a moment apart.
    if (end !== undefined && stretch[0]![0] - end > 1000) gaps.push([end, stretch[0]![0]])
    end = Math.max(end ?? 0, stretch.at(-1)![0])
  }
  return gaps
}

function Lines({ series, scale, format }: { series: readonly Series[]; scale: Scale; format(value: number): string }) {
  const { start, end, peak } = scale
  const drawn = series.filter(({ samples }) => samples.length > 0)
  const xOf = (time: number) => (100 * (time - start)) / (end - start || 1)
  const describe = ({ name, samples }: Series) => {
    const [first, last] = [samples[0]!, samples.at(-1)!].map(
      ([time, value]) => `${format(value)} at ${clockText(time)}`,
    )
    return `${name} went from ${first} to ${last}`
  }
  return (
    <svg
      class="line"
      viewBox="0 0 100 100"
      preserveAspectRatio="none"
      role="img"
      aria-label={drawn.map(describe).join('. ')}
    >
      {gapsOf(drawn).map(([from, to]) => (
        <rect key={from} class="gap" x={xOf(from)} width={xOf(to) - xOf(from)} height={100}>
          <title>{`Not recorded from ${clockText(from)} to ${clockText(to)}`}</title>
        </rect>
      ))}
      {drawn.map((each) => (
        <g key={each.name} class={each.tone ?? seriesTones[series.indexOf(each)]}>
          {stretchesOf(each.samples).map((stretch) => {
            const points = stretch.map(([time, value]) => [xOf(time), 100 - (100 * value) / peak])
            // The only sample of a chart is drawn as a level line, and a single one between gaps as a dot.
            if (points.length === 1) points.push(start === end ? [100, points[0]![1]!] : points[0]!)
            return (
              <Fragment key={stretch[0]![0]}>
                <polygon points={`${points[0]![0]},100 ${points.join(' ')} ${points.at(-1)![0]},100`} />
                <polyline points={points.join(' ')} />
              </Fragment>
            )
          })}
        </g>
      ))}
    </svg>
  )
}

export function LagLine({ history }: { history: readonly Sample[] }) {
  const series = [{ name: 'Lag', samples: history }]
  return history.length < 2 ? null : <Lines series={series} scale={scaleOf(series)} format={numberText} />
}

/** The newest value, unless it is from an earlier visit. `nowMs` is the time of the node's response. */
export function presentValue(samples: readonly Sample[], nowMs: number): number | undefined {
  const [timestamp = 0, value] = samples.at(-1) ?? []
  return nowMs - timestamp <= maxPresentAgeMs ? value : undefined
}

/** One or two series over time, with the present value of each. */
export function Chart({
  title,
  series,
  nowMs,
  format,
}: {
  title: string
  nowMs: number
  series: readonly Series[]
  format(value: number): string
}) {
  const scale = scaleOf(series)
  const presentText = (value: number | undefined) => (value === undefined ? '–' : format(value))
  return (
    <figure class="card chart">
      <figcaption>
        <span class="muted">{title}</span>
        <span class="bar start">
          {series.map(({ name, samples, tone }, index) => (
            <span key={name}>
              {series.length > 1 && <span class={`legend ${tone ?? seriesTones[index]}`}>{name} </span>}
              <b>{presentText(presentValue(samples, nowMs))}</b>
            </span>
          ))}
        </span>
      </figcaption>
      {series.every(({ samples }) => samples.length === 0) ? (
        <p class="empty">Recorded while this page is open.</p>
      ) : (
        <>
          <div class="axis vertical">
            <span>{format(scale.peak)}</span>
            <span>0</span>
          </div>
          <Lines series={series} scale={scale} format={format} />
          <div class="axis horizontal">
            <span>{clockText(scale.start)}</span>
            <span>{clockText(scale.end)}</span>
          </div>
          {gapsOf(series).length > 0 && <p class="muted note">Grey: not recorded, because this page was not open.</p>}
        </>
      )}
    </figure>
  )
}

/** The rates of a topic, or of the cluster. */
export function TrafficCharts({ topic }: { topic?: string }) {
  const polled = usePolled('traffic', { topic })
  const { data, error } = polled
  const nowMs = currentOf(polled)?.nowMs ?? Number.POSITIVE_INFINITY
  // A rate needs two readings.
  if (error === undefined && !data?.bytesIn.length) {
    return <p class="muted">Measuring the rates. This takes a few seconds.</p>
  }
  return (
    <>
      <Problem text={error && `The rates are out of date: ${error}`} />
      <div class="charts">
        <Chart
          title="Messages written per second"
          series={[{ name: 'Messages', samples: data?.messages ?? [] }]}
          nowMs={nowMs}
          format={rateText}
        />
        <Chart
          title={`Bytes per second on ${data ? `node ${data.nodeId}` : 'this node'}`}
          series={[
            { name: 'In', samples: data?.bytesIn ?? [] },
            { name: 'Out', samples: data?.bytesOut ?? [] },
          ]}
          nowMs={nowMs}
          format={sizeText}
        />
      </div>
    </>
  )
}
