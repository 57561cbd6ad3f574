/** One series of a metric. `labels` is the text between the metric's name and its value; see `labelText`. */
export interface Row {
  readonly labels: string
}

export interface Metric<Input> {
  readonly name: string
  readonly type: 'counter' | 'gauge' | 'summary'
  readonly labels: readonly string[]
  /** One sentence, for the HELP line and the manual. */
  readonly meaning: string
  rows(input: Input): readonly Row[]
  /** Undefined leaves the series out. */
  value(row: Row): number | undefined
}

export const contentType = 'text/plain; version=0.0.4; charset=utf-8'

const chunkLength = 100_000

/** `{topic="orders"} `, with the blank that precedes the value. */
export function labelText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => labelPair(name, value))
  return pairs.length === 0 ? ' ' : `{${pairs.join(',')}} `
}

export function labelPair(name: string, value: string): string {
  return `${name}="${value.replace(/[\\"\n]/g, (found) => (found === '\n' ? '\\n' : `\\${found}`))}"`
}

/** Joined rather than concatenated: V8 then stores one flat string, which is cheaper to copy into many lines. */
export function partitionLabelText(pairs: string, partition: number): string {
  return ['{', pairs, ',partition="', partition, '"} '].join('')
}

/** Prometheus's text format, in chunks that each take well under a millisecond. A metric without series is left out. */
export function* render<Input>(metrics: readonly Metric<Input>[], input: Input): Generator<string, void> {
  let text = ''
  for (const metric of metrics) {
    const { name, type, meaning } = metric
    const lineStart = ['\n', name].join('')
    let start = `# HELP ${name} ${meaning}\n# TYPE ${name} ${type}${lineStart}`
    for (const row of metric.rows(input)) {
      const value = metric.value(row)
      if (value === undefined) continue
      text += start + row.labels + (value === Number.POSITIVE_INFINITY ? '+Inf' : value)
      start = lineStart
      if (text.length < chunkLength) continue
      yield text
      text = ''
    }
    if (start === lineStart) text += '\n'
  }
  yield text
}
