import type { TieredReplicaInfo } from '../../api/index.ts'
import { maxTimerMs, messageOf } from '../../base/index.ts'
import type { Coordination } from '../../control-plane/index.ts'
import { storeIdKey, storeIdOf, tieredStorageVersion } from '../../metadata/index.ts'
import type { Platform, Timer } from '../../platform/index.ts'
import type { Logger } from '../../telemetry/index.ts'
import type { TieredStorage } from '../../tiered/index.ts'
import { changeStoreNotes } from './store-notes.ts'

interface Options {
  readonly storage: Pick<TieredStorage, 'markStore' | 'checkStore' | 'wrongStore'>
  readonly coordination: Pick<Coordination, 'image' | 'admin'>
  readonly platform: Pick<Platform, 'timers' | 'random'>
  /** Those of all threads. */
  readonly replicas: () => Promise<readonly TieredReplicaInfo[]>
  readonly intervalMs: number
  readonly logger: Logger
}

const firstPauseMs = 50

/**
 * Marks the store when the first tiered partition has a leader, and then checks the marker in each interval. So a broker reports
 * a wrong store even while its partitions are idle.
 */
export class StoreWatch {
  readonly #options: Options
  #timer: Timer | undefined
  #isRunning = false
  #isStopped = false
  #pauseMs = firstPauseMs
  /** An id that this broker has written to the store, until the controller has answered. It takes only the first. */
  #ownId: string | undefined

  constructor(options: Options) {
    this.#options = options
  }

  /** Call it after each change of the metadata. */
  onMetadata(): void {
    if (this.#isRunning || !this.#isInUse) return
    this.#isRunning = true
    this.#pauseMs = firstPauseMs
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #isInUse(): boolean {
    const { image } = this.#options.coordination
    return image.features.has(tieredStorageVersion.feature) || storeIdOf(image) !== undefined
  }

  #schedule(): void {
    const { platform, intervalMs } = this.#options
    if (this.#isStopped) return
    this.#timer = platform.timers.set(this.#pauseMs, () => void this.#run())
    this.#pauseMs = Math.min(2 * this.#pauseMs, Math.max(firstPauseMs, intervalMs), maxTimerMs)
  }

  async #run(): Promise<void> {
    const { storage, coordination, logger } = this.#options
    try {
      if (this.#isInUse && storeIdOf(coordination.image) === undefined) await this.#mark()
      await storage.checkStore()
    } catch (error) {
      // The partitions report a store that fails, and an earlier release's controller refuses the id.
      logger.debug({ error: messageOf(error) }, 'store was not marked or checked')
    }
    this.#isRunning = this.#isInUse || storage.wrongStore !== undefined
    if (this.#isRunning) this.#schedule()
  }

  async #mark(): Promise<void> {
    const { storage, coordination, platform } = this.#options
    const replicas = await this.#options.replicas()
    // An earlier release has left no marker. Its uploads show whether this is the same store.
    if (!replicas.some(({ isLeader }) => isLeader) || replicas.some(({ missesUploads }) => missesUploads)) return
    const id = this.#ownId ?? platform.random.uuid()
    if (this.#ownId === undefined) await storage.markStore(id)
    this.#ownId = id
    await changeStoreNotes(coordination.admin, new Map([[storeIdKey, id]]))
    this.#ownId = undefined
  }
}
