import type { Counter, Gauge, Histogram, Metrics } from '../../foundation/telemetry/index.ts'

export class RegistryMetrics {
  readonly subjects: Gauge
  readonly versions: Gauge
  readonly schemas: Gauge
  readonly upToDate: Gauge
  readonly writeConflicts: Counter
  readonly failedLogins: Counter
  readonly rejectedBatches: Counter
  readonly #requestUs: Histogram
  readonly #metrics: Metrics

  constructor(metrics: Metrics) {
    this.#metrics = metrics
    this.subjects = metrics.gauge('RegistrySubjects')
    this.versions = metrics.gauge('RegistryVersions')
    this.schemas = metrics.gauge('RegistrySchemas')
    this.upToDate = metrics.gauge('RegistryUpToDate')
    this.upToDate.value = 1
    this.writeConflicts = metrics.counter('RegistryWriteConflicts')
    this.failedLogins = metrics.counter('RegistryFailedLogins')
    this.rejectedBatches = metrics.counter('RegistryRejectedBatches')
    this.#requestUs = metrics.histogram('RegistryRequestUs')
  }

  countResponse(status: number, elapsedMs: number): void {
    this.#metrics.counter(`RegistryResponses,status=${status}`).value++
    this.#requestUs.record(elapsedMs * 1000)
  }
}
