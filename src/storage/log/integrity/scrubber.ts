/**
 * Reads every log once in an interval, to find damage while other replicas still have the records.
 *
 * Every read of a batch checks its checksum, but that is not enough. A follower's copy is hardly ever read, and neither are old
 * records. Say that a sector of a follower goes bad in March, and the other replicas' disks are replaced in June by copying
 * from it. The damage would show only then, with no sound copy left. The scrubber finds it in March, and the node repairs the
 * range from another replica.
 *
 * Closed segments are read past the page cache. An ordinary read might get the sound bytes that the cache still holds, and
 * would push out the pages that consumers need. The active segment is read in the ordinary way, because its last bytes may be
 * in memory only.
 *
 * The reads are limited to `maxBytesPerSecond`, and yield to commits. The time of each log's last check is stored, so a restart
 * does not begin all over again: the log that has gone unchecked for longest comes first.
 */
import { CleanerPace } from '../cleaning/cleaner-pace.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { ReplicaIntegrity } from '../directory/replica-integrity.ts'
import type { LogEnvironment } from '../environment.ts'
import type { LocalLog } from '../local-log.ts'
import type { Segment } from '../segments/segment.ts'
import { checkStepBytes, ignoreFileError } from '../segments/timestamp-check.ts'

/** How often the scrubber looks for logs that are due, at most. */
export const scrubCheckMs = 10 * 60_000

interface ScrubberOptions {
  readonly environment: LogEnvironment
  readonly directories: readonly LogDirectory[]
  readonly integrity: ReplicaIntegrity
  readonly intervalMs: number
  /** For all threads together. */
  readonly maxBytesPerSecond: number
}

export class Scrubber {
  readonly #options: ScrubberOptions
  readonly #pace: CleanerPace
  readonly #stop = new AbortController()
  #running: Promise<void> | undefined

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
    // Another replica may have become available since the damage was found.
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
      const { patch } = replica
      for (const { baseOffset } of [...log.segments]) await this.#scrub(log, baseOffset)
      // A log that was patched meanwhile stays due, because the rest of that segment was not checked.
      const isChecked = replica.patch === patch || replica.patch?.state === 'failed'
      if (isChecked && log.isOnline && directory.replicas.log(name) === log)
        integrity.noteScrubbed(directory, name, replica, scrubbedMs)
    }
    integrity.countDamaged()
    if (due.length > 0) await integrity.saveMarks()
    for (const log of directories.flatMap(({ replicas }) => replicas.logs())) {
      if (log.sizeBytes > checkStepBytes) await this.#checkTimestamps(log)
    }
  }

  /** After an upgrade, and on a new replica, the first search by time would otherwise wait for this. */
  async #checkTimestamps(log: LocalLog): Promise<void> {
    const { signal } = this.#stop
    const inTurn = async (step: () => Promise<void>) => {
      await this.#pace.io(checkStepBytes, signal)
      await log.disk.run({ use: 'scrub' }, checkStepBytes, step, signal)
    }
    for (const { timestampCheck, sizeBytes } of log.segments.toReversed()) {
      if (sizeBytes <= checkStepBytes || !log.isOnline) continue
      signal.throwIfAborted()
      // The next scrub of the segment judges a fault of the disk.
      await timestampCheck.complete(inTurn).catch(ignoreFileError)
    }
  }

  async #scrub(log: LocalLog, baseOffset: number): Promise<void> {
    const { metrics } = this.#options.environment
    const readerOf = (segment: Segment) => {
      const isActive = segment === log.segments.at(-1)
      const read = async (target: Uint8Array, position: number) => {
        await this.#pace.io(target.length, this.#stop.signal)
        metrics.scrubbedBytes.value += target.length
        // The last bytes of the active segment may be in memory only.
        const readNow = () =>
          isActive ? segment.log.read(target, position) : this.#readBlocks(segment.log.path, target, position)
        return await log.disk.run({ use: 'scrub' }, target.length, readNow, this.#stop.signal)
      }
      return { read }
    }
    await log.verify(baseOffset, readerOf)
  }

  /** The file is not kept open between paced reads, because that would keep Windows from renaming its directory. */
  async #readBlocks(path: string, target: Uint8Array, position: number): Promise<number> {
    const { files } = this.#options.environment.platform
    const count = await files.readFromDisk(path, target, position)
    if (count !== undefined) return count
    const file = await files.open(path, 'read')
    return await file.read(target, position).finally(() => file.close())
  }
}
