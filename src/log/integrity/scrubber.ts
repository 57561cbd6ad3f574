import type { FileHandle } from '../../platform/index.ts'
import { CleanerPace } from '../cleaning/cleaner-pace.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { ReplicaIntegrity } from '../directory/replica-integrity.ts'
import type { LogEnvironment } from '../environment.ts'
import type { LocalLog } from '../local-log.ts'
import type { Segment } from '../segments/segment.ts'
import { verifyChunkBytes } from './verify-segment.ts'

/** How often the scrubber looks for logs that are due, at most. */
export const scrubCheckMs = 10 * 60_000
const blockBytes = 4096

interface ScrubberOptions {
  readonly environment: LogEnvironment
  readonly directories: readonly LogDirectory[]
  readonly integrity: ReplicaIntegrity
  readonly intervalMs: number
  /** For all threads together. */
  readonly maxBytesPerSecond: number
}

/**
 * Reads every log once in an interval, so that damage is found while other replicas still have the records. Closed
 * segments are read past the page cache: it may hide what the disk holds, and the consumers need it.
 */
export class Scrubber {
  readonly #options: ScrubberOptions
  readonly #pace: CleanerPace
  readonly #stop = new AbortController()
  #running: Promise<void> | undefined
  #aligned: Buffer | undefined

  constructor(options: ScrubberOptions) {
    const { platform, share } = options.environment
    const maxBytesPerSecond = options.maxBytesPerSecond / (share?.count ?? 1)
    this.#options = options
    this.#pace = new CleanerPace({ clock: platform.clock, timers: platform.timers, maxBytesPerSecond })
  }

  /** Checks the logs that are due, the longest unchecked first. */
  run(): Promise<void> {
    this.#running ??= this.#scrubDue()
      .catch((error: unknown) => {
        if (!this.#stop.signal.aborted) throw error
      })
      .finally(() => {
        this.#running = undefined
      })
    return this.#running
  }

  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#running?.catch(() => {})
  }

  async #scrubDue(): Promise<void> {
    const { directories, environment, integrity, intervalMs } = this.#options
    const { clock } = environment.platform
    integrity.countDamaged()
    // A log that had no other replica when its damage was found may have one now.
    for (const directory of directories) {
      for (const [, { log, damage }] of directory.replicas.allOpened()) {
        if (damage !== undefined) directory.onDamage(log, damage)
      }
    }
    const due = directories
      .flatMap((directory) =>
        directory.replicas.allOpened().map(([name, replica]) => {
          const lastMs = replica.scrubbedMs ?? directory.marks.get(name).scrubbedMs ?? 0
          return { directory, name, replica, log: replica.log, lastMs }
        }),
      )
      // A time in the future comes from a clock that was wrong.
      .filter(({ log, lastMs }) => log.sizeBytes > 0 && Math.abs(clock.now() - lastMs) >= intervalMs)
      .sort((a, b) => a.lastMs - b.lastMs)
    for (const { directory, name, replica, log } of due) {
      const scrubbedMs = clock.now()
      for (const { baseOffset } of [...log.segments]) await this.#scrub(log, baseOffset)
      if (log.isOnline && directory.replicas.log(name) === log)
        integrity.noteScrubbed(directory, name, replica, scrubbedMs)
    }
    integrity.countDamaged()
    if (due.length > 0) await integrity.saveMarks()
  }

  async #scrub(log: LocalLog, baseOffset: number): Promise<void> {
    const { platform, probe } = this.#options.environment
    let direct: FileHandle | undefined
    const readerOf = (segment: Segment) => {
      const isActive = segment === log.segments.at(-1)
      const read = async (target: Uint8Array, position: number) => {
        await this.#pace.io(target.length, this.#stop.signal)
        probe.scrubbedBytes.value += target.length
        // Its last bytes may be in memory only.
        if (isActive) return await segment.log.read(target, position)
        direct ??= await platform.files.open(segment.log.path, 'direct')
        return await this.#readBlocks(direct, target, position)
      }
      return { read }
    }
    try {
      await log.verify(baseOffset, readerOf)
    } finally {
      await direct?.close()
    }
  }

  async #readBlocks(file: FileHandle, target: Uint8Array, position: number): Promise<number> {
    this.#aligned ??= this.#options.environment.platform.files.allocateAligned(verifyChunkBytes + blockBytes)
    const skipped = position % blockBytes
    const blocks = this.#aligned.subarray(0, Math.ceil((skipped + target.length) / blockBytes) * blockBytes)
    const count = await file.read(blocks, position - skipped)
    return count <= skipped ? 0 : blocks.copy(target, 0, skipped, count)
  }
}
