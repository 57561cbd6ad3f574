import type { Counter, Metrics } from '../../../foundation/telemetry/index.ts'

/** The metrics of the groups that this broker coordinates, under Kafka's names. */
export class GroupMetrics {
  readonly begunRebalances: Counter
  readonly completedRebalances: Counter
  /** See `idle-groups.ts`. */
  readonly groupsExpiredEarly: Counter

  constructor(metrics: Metrics) {
    this.begunRebalances = metrics.counter('group-rebalance-count')
    this.completedRebalances = metrics.counter('group-completed-rebalance-count')
    this.groupsExpiredEarly = metrics.counter('group-early-expiry-count')
  }
}
