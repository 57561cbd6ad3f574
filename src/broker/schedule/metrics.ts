import type { TopicPartition } from '../../foundation/base/index.ts'
import type { Metrics } from '../../foundation/telemetry/index.ts'

/** The numbers of one scheduler. */
export interface SchedulerStatus {
  readonly pending: number
  /** Pending records that are invalid, or that the target refuses. */
  readonly undeliverable: number
  /** How long the oldest of the other due records has waited. */
  readonly latenessMs: number
  /** Since this broker leads the partition. */
  readonly delivered: number
  /** Duplicates of unique jobs, since the same time. */
  readonly dropped: number
  readonly stateRecordCount: number
  /** The share of `schedule.max.kept` or of `schedule.max.pending` that is used, whichever is higher. */
  readonly usedRatio: number
  /** 1 while no record can be delivered, for a reason other than a pause. */
  readonly blocked: number
  readonly paused: number
}

const names: Readonly<Record<keyof SchedulerStatus, string>> = {
  pending: 'schedule-pending',
  undeliverable: 'schedule-undeliverable',
  latenessMs: 'schedule-lateness-ms',
  delivered: 'schedule-delivered',
  dropped: 'schedule-dropped',
  stateRecordCount: 'schedule-kept',
  usedRatio: 'schedule-used-ratio',
  blocked: 'schedule-blocked',
  paused: 'schedule-paused',
}

/** Registers the metrics of one partition. Returns the function that removes them. */
export function addSchedulerMetrics(
  metrics: Metrics,
  { topic, partition }: TopicPartition,
  status: () => SchedulerStatus,
) {
  const fields = Object.keys(names) as (keyof SchedulerStatus)[]
  const nameOf = (field: keyof SchedulerStatus) => `${names[field]},topic=${topic},partition=${partition}`
  for (const field of fields) metrics.reading(nameOf(field), () => status()[field])
  return (): void => {
    for (const field of fields) metrics.remove(nameOf(field))
  }
}
