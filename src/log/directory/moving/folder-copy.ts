import { join } from 'node:path'
import type { Offset } from '../../../base/index.ts'
import { FileError, type FileHandle } from '../../../platform/index.ts'
import type { LogEnvironment } from '../../environment.ts'
import { isLeftoverFile, isPartitionFile, removeOwnFile } from '../../own-files.ts'
import type { PooledFile } from '../../segments/handle-pool.ts'
import type { Segment } from '../../segments/segment.ts'

const chunkBytes = 256 * 1024
/** Copied between two syncs, so that no sync holds up the other logs of the disk for long. */
const syncBytes = 16 * 1024 * 1024

/** Awaited after each chunk. It may throw to end the pass. */
type Pace = (writtenBytes: number) => Promise<void>

/**
 * A byte-for-byte copy of a partition's folder. Bytes found in it are compared with the original and written only if they
 * differ. So a copy can be continued after a crash, a truncation or a compaction.
 */
export class FolderCopy {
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
   * One pass over the folder `from`. It copies `.log` files, which only grow, and all files of the segments below
   * `closedOffset`. Other files are rewritten in place, so only the last pass, with 'all', copies them.
   */
  async update(from: string, closedOffset: Offset | 'all', pace?: Pace): Promise<void> {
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
      const source = await files.open(join(from, name), 'read').catch((error: unknown) => {
        if (!(error instanceof FileError && error.systemCode === 'ENOENT')) throw error
      })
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

  async #updateFile(name: string, source: FileHandle, pace: Pace | undefined): Promise<void> {
    const { platform, buffers, scheduler, probe } = this.#environment
    const end = source.sizeSync()
    if (this.#verified.get(name) === end) return
    const target = await platform.files.open(join(this.path, name), 'create')
    const foundBytes = this.#sizes.get(name) ?? 0
    this.#sizes.set(name, foundBytes)
    const { bytes, release } = buffers.borrow(2 * chunkBytes)
    try {
      for (let at = this.#verified.get(name) ?? 0; at < end; at += chunkBytes) {
        const chunk = bytes.subarray(0, await source.read(bytes.subarray(0, Math.min(chunkBytes, end - at)), at))
        const found = bytes.subarray(chunkBytes, chunkBytes + chunk.length)
        const isSame = at < foundBytes && (await target.read(found, at)) === chunk.length && found.equals(chunk)
        if (!isSame) await target.write([chunk], at)
        if (!isSame) probe.movedBytes.value += chunk.length
        this.#sizes.set(name, Math.max(foundBytes, at + chunk.length))
        if ((at + chunkBytes) % syncBytes < chunkBytes) await scheduler.run('log', () => target.sync())
        await pace?.(isSame ? 0 : chunk.length)
      }
      if (target.sizeSync() > end) await target.truncate(end)
      await scheduler.run('log', () => target.sync())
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
