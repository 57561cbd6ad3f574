import type { Clock } from '../../../foundation/platform/index.ts'
import type { Histogram, Metrics } from '../../../foundation/telemetry/index.ts'

/** Times the controller's decisions, under the names of Kafka's ControllerEventManager. */
export class ControllerMetrics {
  readonly #clock: Clock
  readonly #queueUs: Histogram
  readonly #processingUs: Histogram

  constructor(metrics: Metrics, clock: Clock) {
    this.#clock = clock
    this.#queueUs = metrics.histogram('EventQueueTimeUs')
    this.#processingUs = metrics.histogram('EventQueueProcessingTimeUs')
  }

  /** Wraps work that is queued now. */
  timed(run: () => void): () => void {
    const queuedMs = this.#clock.monotonic()
    return () => {
      const begunMs = this.#clock.monotonic()
      run()
      this.#queueUs.record((begunMs - queuedMs) * 1000)
      this.#processingUs.record((this.#clock.monotonic() - begunMs) * 1000)
    }
  }
}
