/** The result of a run. `rookery bench --json` prints it, so its fields must stay. Rates are records per second. */
import { RookeryError } from '../../foundation/base/index.ts'
import type { Codec } from '../../foundation/protocol/index.ts'

export interface BenchResult {
  readonly startedAt: string
  /** Results of 0.6.0 lack this field, `clusterId`, `steadyTrialRate` and `mayBeConnectionLimited`. */
  readonly bootstrapServers?: string
  readonly clusterId?: string | null
  readonly brokers: number
  readonly settings: BenchSettings
  /** The number of load processes at the end. */
  readonly processes: number
  /** Null with a fixed rate, and if no rate was confirmed. */
  readonly maxSteadyRate: number | null
  /** The greatest rate that was steady in a short trial, and did not fail later. A search that ends early still has it. */
  readonly steadyTrialRate?: number | null
  /** The cluster may take more: a load process was saturated in the last step that failed, or see the next field. */
  readonly isClientLimited: boolean
  /** The last connections that the run added raised the rate, and it did not try even more. */
  readonly mayBeConnectionLimited?: boolean
  readonly records: RecordCounts
  readonly steps: readonly BenchStep[]
  readonly timeline: readonly TimelinePoint[]
  readonly leaderChanges: readonly LeaderChange[]
  /** The reason why the run ended early, or null. */
  readonly error: string | null
}

export interface BenchSettings {
  readonly recordBytes: number
  /** The number of distinct keys; 0 for records without a key. */
  readonly keys: number
  readonly partitions: number
  readonly replicationFactor: number
  readonly compression: Codec
  readonly transactions: boolean
}

export interface RecordCounts {
  readonly acknowledged: number
  /** The producer reported an error. Such a record may be stored or not. */
  readonly failed: number
  /** Acknowledged, but missing from the log. */
  readonly lost: number
  readonly duplicated: number
}

export interface BenchStep {
  readonly name: 'warm-up' | 'search' | 'rest' | 'max' | 'half' | 'tenth' | 'fixed'
  /** Since the start of the run, like every `atMs`. */
  readonly atMs: number
  readonly durationMs: number
  readonly targetRate: number
  /** The rate at which the consumer got the records. */
  readonly rate: number
  readonly isSteady: boolean
  /** The share of all cores that the host took from the virtual machine of the benchmark. Older results lack it. */
  readonly stolenShare?: number
  /** The brokers that reported a lack of processor time during the step. Older results lack it. */
  readonly throttledBrokers?: readonly number[]
  /** Until the acknowledgement, or the commit of the transaction. Null without records. */
  readonly ackMs: Percentiles | null
  /** Until the consumer has the record. */
  readonly endToEndMs: Percentiles | null
}

export interface Percentiles {
  readonly p50: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

/** The records that the consumer got since the previous point. */
export interface TimelinePoint {
  readonly atMs: number
  readonly rate: number
  readonly endToEndMs: Percentiles | null
}

export interface LeaderChange {
  readonly atMs: number
  /** The id of the former leader. */
  readonly broker: number
  /** The number of partitions that it no longer leads. */
  readonly partitions: number
}

/** A run cannot go on. */
export class BenchError extends RookeryError {
  override readonly code = 'BENCH_FAILED'
}

/** Checks the parts of a stored result that a comparison computes with. */
export function isBenchResult(value: unknown): value is BenchResult {
  const has = (item: unknown, ...keys: string[]) => keys.every((key) => Number.isFinite(Object(item)[key]))
  const all = (list: unknown, test: (item: Record<string, unknown>) => boolean) =>
    Array.isArray(list) && list.every((item) => test(Object(item)))
  const isLatency = (item: unknown) => item === null || has(item, 'p50', 'p99', 'p999', 'max')
  const result: Record<string, unknown> = Object(value)
  return (
    typeof result.startedAt === 'string' &&
    (result.error === null || typeof result.error === 'string') &&
    has(result, 'brokers', 'processes') &&
    (result.maxSteadyRate === null || has(result, 'maxSteadyRate')) &&
    ((result.steadyTrialRate ?? null) === null || has(result, 'steadyTrialRate')) &&
    has(result.settings, 'recordBytes', 'keys', 'partitions', 'replicationFactor') &&
    has(result.records, 'acknowledged', 'failed', 'lost', 'duplicated') &&
    all(result.steps, (step) => has(step, 'atMs', 'durationMs', 'targetRate', 'rate')) &&
    all(result.steps, (step) => isLatency(step.ackMs) && isLatency(step.endToEndMs)) &&
    all(result.timeline, (point) => has(point, 'atMs', 'rate') && isLatency(point.endToEndMs)) &&
    all(result.leaderChanges, (change) => has(change, 'atMs', 'broker', 'partitions'))
  )
}
