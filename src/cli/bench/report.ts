/** The words and the table of a result, for the terminal and for the page. */
import { counted, listText, percentText } from '../../foundation/base/index.ts'
import { maxStolenShare } from '../../foundation/platform/index.ts'
import type { BenchProgress, BenchResult, BenchStep } from '../../operations/bench/index.ts'
import { durationText, sizeText, table } from '../terminal/output.ts'
import { type Column, printable } from '../terminal/table.ts'

export interface NamedResult {
  readonly name: string
  readonly result: BenchResult
}

interface Row {
  readonly run: NamedResult
  readonly step: BenchStep
}

export function reportText(runs: readonly NamedResult[]): string {
  const rows = rowsOf(runs)
  const paragraphs = runs.map(({ name, result }) => {
    const lines = [`${runs.length > 1 ? `${name}: ` : ''}${setupText(result)}`, ...findingsOf(result)]
    return lines.map((line) => `${printable(line)}\n`).join('')
  })
  return [...(rows.length > 0 ? [`${table(columnsOf(runs), rows)}${latencyNote}\n`] : []), ...paragraphs].join('\n')
}

export const latencyNote = "Latencies are in ms, from a record's scheduled moment to the consumer, or to its ACK."

/** The measured steps, with those of the same name next to each other. A search that ended early has its best trial. */
export function rowsOf(runs: readonly NamedResult[]): Row[] {
  return (['search', 'max', 'half', 'tenth', 'fixed'] as const).flatMap((name) =>
    runs.flatMap((run) => {
      const { steps, maxSteadyRate, steadyTrialRate } = run.result
      const isBestTrial = (step: BenchStep) =>
        maxSteadyRate === null && step.isSteady && step.targetRate === steadyTrialRate
      const step = steps.findLast((each) => each.name === name && (name !== 'search' || isBestTrial(each)))
      return step === undefined ? [] : { run, step }
    }),
  )
}

export function columnsOf(runs: readonly NamedResult[]): Column<Row>[] {
  const figure = (title: string, of: (row: Row) => number | undefined): Column<Row> => {
    const value = (row: Row) => {
      const number = of(row)
      return number === undefined ? null : numberText(number)
    }
    return { title, value, isRight: true }
  }
  return [
    { title: 'STEP', value: ({ step }) => step.name },
    ...(runs.length > 1 ? [{ title: 'RUN', value: ({ run }: Row) => run.name }] : []),
    { title: 'TIME', value: ({ step }) => durationText(step.durationMs), isRight: true },
    { title: 'RECORDS/S', value: ({ step }) => countText(step.rate), isRight: true },
    figure('MIB/S', ({ run, step }) => (step.rate * run.result.settings.recordBytes) / 2 ** 20),
    figure('P50', ({ step }) => step.endToEndMs?.p50),
    figure('P99', ({ step }) => step.endToEndMs?.p99),
    figure('P99.9', ({ step }) => step.endToEndMs?.p999),
    figure('MAX', ({ step }) => step.endToEndMs?.max),
    figure('ACK P50', ({ step }) => step.ackMs?.p50),
    figure('ACK P99', ({ step }) => step.ackMs?.p99),
    { title: 'STEADY', value: ({ step }) => (step.isSteady ? 'yes' : 'no') },
  ]
}

export function setupText({ bootstrapServers, clusterId, brokers, processes, settings }: BenchResult): string {
  const { recordBytes, keys, partitions, replicationFactor, compression, transactions } = settings
  return [
    ...(bootstrapServers ? [bootstrapServers] : []),
    ...(clusterId ? [`cluster ${clusterId}`] : []),
    counted(brokers, 'broker'),
    `${counted(partitions, 'partition')} with ${counted(replicationFactor, 'replica')}`,
    `records of ${sizeText(recordBytes)}`,
    ...(keys > 0 ? [counted(keys, 'key')] : []),
    ...(compression === 'none' ? [] : [compression]),
    ...(transactions ? ['transactions'] : []),
    `${processes} load ${processes === 1 ? 'process' : 'processes'}`,
  ].join(', ')
}

/** One sentence each. */
export function findingsOf(result: BenchResult): string[] {
  const { maxSteadyRate, steadyTrialRate, isClientLimited, records, leaderChanges, error } = result
  const findings: string[] = []
  if (maxSteadyRate !== null) findings.push(`The greatest steady rate is ${countText(maxSteadyRate)} records/s.`)
  else if (steadyTrialRate) {
    findings.push(
      `The search did not end. The cluster takes at least ${countText(steadyTrialRate)} records/s, which was steady in a short trial.`,
    )
  }
  for (const { step } of rowsOf([{ name: '', result }])) {
    if (step.rate >= step.targetRate * 0.95 || step.isSteady) continue
    const arrived = `Of ${countText(step.targetRate)} records/s, ${countText(step.rate)} arrived.`
    findings.push(`${arrived} The latencies leave out any records that could not be sent in time.`)
  }
  if (result.mayBeConnectionLimited) {
    findings.push(
      'More connections raised the rate, so the cluster may take more. Use more --processes, and at least as many --partitions.',
    )
  } else if (isClientLimited) {
    findings.push(
      'The benchmark itself was the limit, so the cluster may take more. Use more --processes, on a machine with idle cores.',
    )
  }
  const measured = result.steps.filter(({ name }) => name !== 'warm-up' && name !== 'rest')
  const stolenShare = Math.max(...measured.map((step) => step.stolenShare ?? 0))
  if (stolenShare > maxStolenShare) {
    findings.push(
      `The host of this virtual machine took up to ${percentText(stolenShare)} of its processor time in a step, so the cluster may be faster. Repeat the run.`,
    )
  }
  const throttled = [...new Set(measured.flatMap((step) => step.throttledBrokers ?? []))].sort((a, b) => a - b)
  if (throttled.length > 0) {
    findings.push(
      `${throttled.length === 1 ? 'Broker' : 'Brokers'} ${listText(throttled)} lacked processor time, so the cluster may be faster. Raise the CPU limit, or stop other programs on the machine.`,
    )
  }
  const { acknowledged, lost, duplicated, failed } = records
  findings.push(
    `Of ${countText(acknowledged)} acknowledged records, ${countText(lost)} were lost and ${countText(duplicated)} duplicated.`,
  )
  if (failed > 0) findings.push(`Failed sends: ${countText(failed)}.`)
  for (const { atMs, broker, partitions } of leaderChanges) {
    findings.push(`After ${durationText(atMs)}, broker ${broker} no longer led ${counted(partitions, 'partition')}.`)
  }
  if (error !== null) findings.push(`${error}.`)
  return findings
}

export function progressText({ name, targetRate, share, point }: BenchProgress): string {
  const latency = point.endToEndMs === null ? '' : `, p99 ${numberText(point.endToEndMs.p99)} ms`
  const percent = Math.min(100, Math.floor(share * 100))
  return `${name} at ${countText(targetRate)} records/s, ${percent}%: ${countText(point.rate)} arrive${latency}`
}

export function stepText({ name, targetRate, rate, isSteady, endToEndMs }: BenchStep): string {
  const latency = endToEndMs === null ? '' : `, p99 ${numberText(endToEndMs.p99)} ms`
  const verdict = isSteady ? 'steady' : `not steady, ${countText(rate)} arrived`
  return `${name} at ${countText(targetRate)} records/s: ${verdict}${latency}`
}

function countText(count: number): string {
  return Math.round(count).toLocaleString('en-US')
}

/** `0.25`, `12.3`, `1,234` */
function numberText(value: number): string {
  return value >= 100 ? countText(value) : value.toFixed(value >= 10 ? 1 : 2)
}
