/** A rescue or a restore of the metadata may bring back an old `retention.ms` or `cleanup.policy`, so both pause for a while. */
import { messageOf } from '../base/index.ts'
import { isInternalTopic } from '../config/index.ts'
import type { Coordination } from '../control-plane/index.ts'
import { isRetentionPaused, type MetadataImage, rescueResource, retentionPauseKey } from '../metadata/index.ts'
import { type Clock, type Platform, type Timer, trustedNow } from '../platform/index.ts'
import type { Logger } from '../telemetry/index.ts'

const intervalMs = 5000
const minFreeShare = 0.05

/** Internal topics go on, because their coordinators would take longer to load. */
export function retentionPauseOf(image: () => MetadataImage, clock: Clock): (topic: string) => boolean {
  return (topic) => isRetentionPaused(image(), trustedNow(clock)) && !isInternalTopic(topic)
}

interface RetentionPauseWatchOptions {
  readonly coordination: Pick<Coordination, 'image' | 'admin'>
  readonly platform: Pick<Platform, 'clock' | 'timers' | 'files'>
  readonly logDirs: readonly string[]
  readonly logger: Logger
}

/** Ends the pause before a disk of this broker is full. It ends for all brokers, since a follower keeps what its leader keeps. */
export class RetentionPauseWatch {
  readonly #options: RetentionPauseWatchOptions
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: RetentionPauseWatchOptions) {
    this.#options = options
  }

  onMetadata(): void {
    const { coordination, platform, logger } = this.#options
    if (this.#timer !== undefined || this.#isStopped) return
    if (!isRetentionPaused(coordination.image, trustedNow(platform.clock))) return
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

  async #check(): Promise<void> {
    const { coordination, platform, logDirs, logger } = this.#options
    for (const directory of logDirs) {
      const space = await platform.files.space(directory).catch(() => undefined)
      if (space === undefined || space.freeBytes >= space.totalBytes * minFreeShare) continue
      const request = { ...rescueResource, changes: new Map([[retentionPauseKey, null]]), replaces: false }
      const [result] = await coordination.admin.alterConfigs([request], { timeoutMs: intervalMs })
      if (result?.ok)
        logger.warn({ directory, freeBytes: space.freeBytes }, 'disk is nearly full, so retention resumes early')
      return
    }
  }
}
