import { join } from 'node:path'
import type { Offset } from '../../../../foundation/base/index.ts'
import { FileError, type FileHandle, openIfExists } from '../../../../foundation/platform/index.ts'
import type { LogEnvironment } from '../../environment.ts'
import { isLeftoverFile, isPartitionFile, removeOwnFile } from '../../own-files.ts'
import type { PooledFile } from '../../segments/handle-pool.ts'
import type { Segment } from '../../segments/segment.ts'

const chunkBytes = 256 * 1024

/** The speed of a pass. Each of its calls may throw to end the pass. */
export interface CopyPace {
  /** The copy is synced each time that it has this many new bytes. */
  readonly syncBytes: number
  /** Runs one read or sync on the disk of the original, or of the copy. */
  run<T>(side: 'source' | 'target', sizeBytes: number, work: () => Promise<T>): Promise<T>
  afterChunk(writtenBytes: number): Promise<void>
}

/** For the last pass, which holds the log's mutex. */
const fullSpeed: CopyPace = {
  syncBytes: Number.POSITIVE_INFINITY,
  run: (_side, _sizeBytes, work) => work(),
  afterChunk: async () => {},
}

/**
 * A byte-for-byte copy of a partition's directory. Bytes found in it are compared with the original and kept up to the first
 * difference. So a copy can be continued after a crash, a truncation or a compaction.
 */
export class DirectoryCopy {
  readonly path: string
  readonly #environment: LogEnvironment
  readonly #sizes = new Map<string, number>()
  /** Bytes at the start of each file that equal the original and are synced. */
  readonly #verified = new Map<string, number>()
  /** Verified files whose original no longer changes. */
  readonly #finished = new Set<string>()

  constructor(environment: LogEnvironment, path: string) {
    this.#environment = environment
    this.path = path
  }

  /** Finds the files of an earlier run. */
  async load(): Promise<void> {
    const { files } = this.#environment.platform
    for (const name of await this.#ownFilesIn(this.path)) {
      this.#sizes.set(name, (await files.stat(join(this.path, name)))?.sizeBytes ?? 0)
    }
  }

  /** Makes the next pass compare every byte again. */
  distrust(): void {
    this.#verified.clear()
    this.#finished.clear()
  }

  /** The lag within a segment is estimated from its bytes. */
  progress(segments: readonly Segment[]): { sizeBytes: number; offsetLag: number } {
    const progress = { sizeBytes: 0, offsetLag: 0 }
    for (const { logName, sizeBytes, baseOffset, endOffset } of segments) {
      const copied = Math.min(sizeBytes, this.#sizes.get(logName) ?? 0)
      progress.sizeBytes += copied
      if (copied < sizeBytes) progress.offsetLag += Math.ceil((endOffset - baseOffset) * (1 - copied / sizeBytes))
    }
    return progress
  }

  /**
   * One pass over the directory `from`. It copies `.log` files, which only grow, and all files of the segments below
   * `closedOffset`. Other files are rewritten in place, so only the last pass, with 'all', copies them.
   */
  async update(from: string, closedOffset: Offset | 'all', pace = fullSpeed): Promise<void> {
    const { files } = this.#environment.platform
    const names = new Set(await this.#ownFilesIn(from))
    await files.makeDirectory(this.path)
    for (const name of this.#sizes.keys()) {
      if (names.has(name)) continue
      await removeOwnFile(this.#environment, join(this.path, name))
      this.#sizes.delete(name)
    }
    for (const name of names) {
      if (this.#finished.has(name) || isLeftoverFile(name)) continue
      const isClosed = closedOffset === 'all' || Number.parseInt(name, 10) < closedOffset
      if (!isClosed && !name.endsWith('.log')) continue
      const source = await openIfExists(files, join(from, name))
      if (source === undefined) continue // retention or a truncation removed it
      await this.#updateFile(name, source, pace).finally(() => source.close())
      if (isClosed) this.#finished.add(name)
    }
    if (closedOffset === 'all') await files.syncDirectory(this.path)
  }

  async #ownFilesIn(directory: string): Promise<string[]> {
    const entries = (await this.#environment.platform.files.list(directory)) ?? []
    return entries.filter(({ name, kind }) => kind === 'file' && isPartitionFile(name)).map(({ name }) => name)
  }

  async #updateFile(name: string, source: FileHandle, pace: CopyPace): Promise<void> {
    const { platform, buffers, scheduler, metrics, pageCache } = this.#environment
    const end = source.sizeSync()
    if (this.#verified.get(name) === end) return
    const target = await platform.files.open(join(this.path, name), 'create')
    let foundBytes = this.#sizes.get(name) ?? 0
    this.#sizes.set(name, foundBytes)
    const { bytes, release } = buffers.borrow(2 * chunkBytes)
    let unsyncedBytes = 0
    const sync = () => pace.run('target', unsyncedBytes, () => scheduler.run('log', () => target.sync()))
    try {
      for (let at = this.#verified.get(name) ?? 0; at < end; at += chunkBytes) {
        const wanted = bytes.subarray(0, Math.min(chunkBytes, end - at))
        const chunk = bytes.subarray(0, await pace.run('source', wanted.length, () => source.read(wanted, at)))
        const found = bytes.subarray(chunkBytes, chunkBytes + chunk.length)
        // After a failed sync the page cache has bytes that the disk lacks, and only new blocks are sure to take them.
        const readFound = () => platform.files.readFromDisk(target.path, found, at)
        const foundCount = at < foundBytes ? await pace.run('target', found.length, readFound) : -1
        const isSame = foundCount === chunk.length && found.equals(chunk)
        if (!isSame && at < foundBytes) {
          await target.truncate(at)
          foundBytes = at
        }
        if (!isSame) await target.write([chunk], at)
        if (!isSame) metrics.movedBytes.value += chunk.length
        this.#sizes.set(name, Math.max(foundBytes, at + chunk.length))
        pageCache.add(2 * chunk.length)
        unsyncedBytes += chunk.length
        if (unsyncedBytes >= pace.syncBytes) {
          await sync()
          unsyncedBytes = 0
        }
        await pace.afterChunk(isSame ? 0 : chunk.length)
      }
      if (target.sizeSync() > end) await target.truncate(end)
      await sync()
      this.#sizes.set(name, end)
      this.#verified.set(name, end)
    } finally {
      release()
      await target.close()
    }
  }

  /** Adds the bytes appended to `segment` since the last pass to `target`, without yielding. They are not synced. */
  completeSync({ log, logName, sizeBytes }: Segment, target: PooledFile): void {
    const verified = this.#verified.get(logName)
    if (verified === undefined) target.createSync()
    for (let at = verified ?? 0; at < sizeBytes; at += chunkBytes) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, sizeBytes - at))
      if (log.readSync(chunk, at) < chunk.length) throw new FileError('read', log.path, 'EIO')
      target.writeSync([chunk], at)
    }
  }
}
