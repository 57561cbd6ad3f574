import * as fs from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { forEachBounded } from '../../../src/foundation/base/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { padded } from '../../../src/storage/log/journal/format.ts'

const mebibyte = 2 ** 20
const ringBytes = 64 * mebibyte
const journalBytes = 256 * mebibyte
/** The files are written after this many bytes, and synced after half a journal. */
const roundBytes = ringBytes / 8
const roundsPerSync = journalBytes / 2 / roundBytes

const writev = promisify(fs.writev)
const fdatasync = promisify(fs.fdatasync)

/** A partition's file. `chunks` lie in the ring, and are not written yet. */
export interface PartitionFile {
  readonly fd: number
  endOffset: number
  writtenBytes: number
  chunks: Buffer[]
}

/**
 * The floor's storage. Requests are copied once, into a ring. One synced write to a recycled journal stores all that have arrived.
 * The partitions' files are written from the ring later, and synced in the background.
 *
 * It has no index and no recovery, and overwrites the journal without waiting for those syncs.
 */
export class FloorStore {
  readonly ring: Buffer = createRealPlatform().files.allocateAligned(ringBytes)
  readonly #journal: number
  readonly #files = new Set<PartitionFile>()
  /** The ring's bytes from `#start` to `#end` wait for a commit. */
  #start = 0
  #end = 0
  /** Such a range before the ring wrapped. */
  #wrapped: [start: number, end: number] | undefined
  #journalPosition = 0
  #waiting: (() => void)[] = []
  #isCommitting = false
  #roundFill = 0
  #roundCount = 0
  #pendingRounds = 0
  #writes: Promise<void> = Promise.resolve()
  #syncs: Promise<void> | undefined

  constructor(directory: string) {
    const { O_CREAT, O_RDWR, O_DSYNC, O_DIRECT = 0 } = fs.constants
    const path = join(directory, 'journal')
    try {
      this.#journal = fs.openSync(path, O_CREAT | O_RDWR | O_DSYNC | O_DIRECT)
    } catch {
      this.#journal = fs.openSync(path, O_CREAT | O_RDWR | O_DSYNC)
    }
    for (let at = 0; at < journalBytes; at += ringBytes) fs.writeSync(this.#journal, this.ring, 0, ringBytes, at)
  }

  open(path: string): PartitionFile {
    const file = { fd: fs.openSync(path, 'w'), endOffset: 0, writtenBytes: 0, chunks: [] }
    this.#files.add(file)
    return file
  }

  async close(files: readonly PartitionFile[]): Promise<void> {
    for (const file of files) this.#files.delete(file)
    await this.#writes
    await this.#syncs
    for (const { fd } of files) fs.closeSync(fd)
  }

  /** Copies a request into the ring, and returns its position there. `onStored` is called when it is durable. */
  add(source: Buffer, start: number, end: number, onStored: () => void): number {
    if (this.#roundFill >= roundBytes) this.#writeFiles()
    if (this.#end + end - start > ringBytes) {
      this.#wrapped = [this.#start, this.#end]
      this.#start = this.#end = 0
    }
    const at = this.#end
    this.#end += source.copy(this.ring, at, start, end)
    this.#roundFill += end - start
    if (this.#waiting.push(onStored) === 1) setImmediate(this.#commit)
    return at
  }

  readonly #commit = (): void => {
    // Responses wait for slow writes, so that the ring is not overwritten.
    if (this.#isCommitting || this.#waiting.length === 0 || this.#pendingRounds > 4) return
    this.#isCommitting = true
    const stored = this.#waiting
    const ranges = [[this.#start, this.#end] as const, ...(this.#wrapped === undefined ? [] : [this.#wrapped])]
    this.#waiting = []
    this.#wrapped = undefined
    this.#start = this.#end = padded(this.#end)
    let openCount = ranges.length
    for (const [start, end] of ranges) {
      const sizeBytes = padded(end) - start
      if (this.#journalPosition + sizeBytes > journalBytes) this.#journalPosition = 0
      fs.write(this.#journal, this.ring, start, sizeBytes, this.#journalPosition, (error) => {
        if (error) throw error
        if (--openCount > 0) return
        this.#isCommitting = false
        this.#commit()
        for (const onStored of stored) onStored()
      })
      this.#journalPosition += sizeBytes
    }
  }

  #writeFiles(): void {
    const writes = [...this.#files].flatMap((file) => {
      const { fd, chunks, writtenBytes: position } = file
      file.chunks = []
      for (const chunk of chunks) file.writtenBytes += chunk.length
      return chunks.length === 0 ? [] : { fd, chunks, position }
    })
    this.#roundFill = 0
    this.#pendingRounds++
    this.#writes = this.#writes.then(async () => {
      await forEachBounded(writes, 8, async ({ fd, chunks, position }) => void (await writev(fd, chunks, position)))
      this.#pendingRounds--
      this.#commit()
      if (++this.#roundCount % roundsPerSync === 0) this.#syncs ??= this.#syncFiles()
    })
  }

  async #syncFiles(): Promise<void> {
    const files = [...this.#files]
    await forEachBounded(files, Math.min(4, Math.ceil(files.length / 32)), ({ fd }) => fdatasync(fd))
    this.#syncs = undefined
  }
}
