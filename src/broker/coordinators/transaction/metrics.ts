import type { Counter, Metrics } from '../../../foundation/telemetry/index.ts'

/** Counts the transactions that this broker has ended as their coordinator. */
export class TransactionMetrics {
  readonly commits: Counter
  readonly aborts: Counter

  constructor(metrics: Metrics) {
    this.commits = metrics.counter('transaction-commit-count')
    this.aborts = metrics.counter('transaction-abort-count')
  }
}
