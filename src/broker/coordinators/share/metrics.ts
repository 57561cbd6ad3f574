import { acknowledgeTypes } from '../../../foundation/protocol/index.ts'
import type { Counter, Gauge, Metrics } from '../../../foundation/telemetry/index.ts'
import type { QueueTotals } from './ports.ts'
import type { Acknowledgement, JobTotals } from './share-partition.ts'

const maxQueues = 10_000

/** Counts the work of this broker's share partitions, under Kafka's names. */
export class ShareMetrics {
  readonly sessions: Gauge
  readonly expiredLocks: Counter
  readonly deadLetters: Counter
  /** By topic and group. They outlive the leader epochs, so that no count is lost between two scrapes. */
  readonly queues = new Map<string, QueueTotals>()
  readonly #acknowledgements: ReadonlyMap<number, Counter>

  constructor(metrics: Metrics) {
    const ofType = (name: string) => metrics.counter(`RecordAcknowledgementsPerSec,ackType=${name}`)
    this.sessions = metrics.gauge('ShareSessionsCount')
    this.expiredLocks = metrics.counter('AcquisitionLockTimeoutPerSec')
    this.deadLetters = metrics.counter('DeadLetterQueueRecordCount')
    this.#acknowledgements = new Map([
      [acknowledgeTypes.accept, ofType('Accept')],
      [acknowledgeTypes.release, ofType('Release')],
      [acknowledgeTypes.reject, ofType('Reject')],
      [acknowledgeTypes.renew, ofType('Renew')],
    ])
  }

  /** Adds the difference of two totals. */
  countJobs(groupId: string, topic: string, before: JobTotals, after: JobTotals): void {
    const name = `${topic} ${groupId}`
    let totals = this.queues.get(name)
    if (totals === undefined) {
      if (this.queues.size === maxQueues) this.queues.delete(this.queues.keys().next().value!)
      totals = { groupId, topic, done: 0, failed: 0, cancelled: 0, skipped: 0 }
      this.queues.set(name, totals)
    }
    for (const end of ['done', 'failed', 'cancelled', 'skipped'] as const) totals[end] += after[end] - before[end]
  }

  /** Drops the totals of a queue whose group has been deleted. */
  forgetJobs(groupId: string, topic: string): void {
    this.queues.delete(`${topic} ${groupId}`)
  }

  countAcknowledged(acknowledgements: readonly Acknowledgement[]): void {
    for (const { firstOffset, lastOffset, acknowledgeTypes: types } of acknowledgements) {
      for (const type of types) {
        const counter = this.#acknowledgements.get(type)
        if (counter !== undefined) counter.value += types.length === 1 ? lastOffset - firstOffset + 1 : 1
      }
    }
  }
}
