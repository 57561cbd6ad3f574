import type { Coordination } from '../../control-plane/coordination/index.ts'
import { isRetentionPaused, rescueResource, retentionPauseKey } from '../../control-plane/metadata/index.ts'
import { type BrokerCondition, messageOf } from '../../foundation/base/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import { type Platform, type Timer, trustedNow } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { type BrokerFacts, isStale, noBrokerFacts } from './keep-reasons.ts'

const intervalMs = 5000
const minFreeShare = 0.05

interface PauseWatchOptions {
  readonly config: ParsedConfig
  readonly coordination: Pick<Coordination, 'image' | 'admin'>
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'files'>
  readonly logger: Logger
  /** Passes the facts to the `KeepReasons` of every thread. */
  readonly publish: (facts: BrokerFacts) => void
}

/** Tracks the age of this broker's metadata, and ends a pause of retention before a disk is full. */
export class PauseWatch {
  readonly #options: PauseWatchOptions
  #facts = noBrokerFacts
  /** The last check has found the metadata stale. */
  #wasStale = false
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: PauseWatchOptions) {
    this.#options = options
  }

  conditions(): BrokerCondition[] {
    if (!this.#wasStale || this.#facts.isNearlyFull) return []
    const message =
      "Retention and compaction wait, because no controller confirms that this broker's settings are current"
    return [{ kind: 'held-retention', message, isCritical: false }]
  }

  /** See `Coordination.onCurrent`. */
  onCurrent(currentAtMs: number): void {
    this.#publish({ currentAtMs })
    if (this.#wasStale) this.#checkAge()
  }

  /** A single node runs no timer, except after a restore. */
  onMetadata(): void {
    const { config, platform, logger } = this.#options
    if (this.#timer !== undefined || this.#isStopped) return
    if (config.isAlone && !this.#followsRescue && !this.#facts.isNearlyFull) return
    this.#timer = platform.timers.set(intervalMs, () => {
      void this.#check()
        .catch((error: unknown) => logger.debug({ error: messageOf(error) }, 'retention not resumed yet'))
        .then(() => {
          this.#timer = undefined
          this.onMetadata()
        })
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #followsRescue(): boolean {
    const { coordination, platform } = this.#options
    return isRetentionPaused(coordination.image, trustedNow(platform.clock))
  }

  #publish(change: Partial<BrokerFacts>): void {
    this.#facts = { ...this.#facts, ...change }
    if (!this.#isStopped) this.#options.publish(this.#facts)
  }

  #checkAge(): void {
    const { config, platform, logger } = this.#options
    if (isStale(this.#facts, config, platform.clock) === this.#wasStale) return
    this.#wasStale = !this.#wasStale
    if (this.#wasStale) logger.info({}, 'metadata may be out of date, so retention and compaction pause')
    else logger.info({}, 'metadata has caught up, so retention and compaction resume')
  }

  async #check(): Promise<void> {
    const { coordination, logger } = this.#options
    this.#checkAge()
    const full = this.#wasStale || this.#followsRescue ? await this.#findNearlyFull() : undefined
    const isNearlyFull = full !== undefined
    if (isNearlyFull && !this.#facts.isNearlyFull) logger.warn(full, 'disk is nearly full, so retention resumes early')
    if (isNearlyFull) this.#publish({ isNearlyFull, nearlyFullChecks: this.#facts.nearlyFullChecks + 1 })
    else if (this.#facts.isNearlyFull) this.#publish({ isNearlyFull })
    if (!isNearlyFull || !this.#followsRescue) return
    // The pause after a rescue ends for all brokers, since a follower keeps what its leader keeps.
    const request = { ...rescueResource, changes: new Map([[retentionPauseKey, null]]), replaces: false }
    await coordination.admin.alterConfigs([request], { timeoutMs: intervalMs })
  }

  async #findNearlyFull(): Promise<{ readonly directory: string; readonly freeBytes: number } | undefined> {
    const { config, platform } = this.#options
    for (const directory of config.logDirs) {
      const space = await platform.files.space(directory).catch(() => undefined)
      if (space !== undefined && space.freeBytes < space.totalBytes * minFreeShare)
        return { directory, freeBytes: space.freeBytes }
    }
    return undefined
  }
}
