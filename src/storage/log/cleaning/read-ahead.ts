import type { DiskUser, LogDisk } from '../disk/disk-types.ts'
import { urgencyOf } from '../disk/urgency.ts'
import type { PooledFile } from '../segments/handle-pool.ts'
import type { BorrowedBuffer, ReadBuffers } from '../segments/read-buffers.ts'

/** Pieces that the most urgent reader has at the disk, beside the usual two. */
const maxUrgentPieces = 8

interface ReadAheadOptions {
  readonly file: Pick<PooledFile, 'path' | 'read'>
  /** The reader's range of the file; `end` is exclusive. */
  readonly from: number
  readonly end: number
  readonly pieceBytes: number
  readonly buffers: ReadBuffers
  readonly disk: LogDisk
  readonly diskUser: DiskUser
  readonly signal: AbortSignal
}

interface Piece {
  readonly position: number
  readonly buffer: BorrowedBuffer
  readonly count: Promise<number>
}

/**
 * A file for one reader that goes through it in order, in turns of the disk. A disk serves its queue in order, so one read
 * at a time would get little of a disk that producers fill. An urgent reader therefore has several pieces under way.
 */
export class ReadAhead {
  readonly path: string
  readonly #options: ReadAheadOptions
  readonly #pieces: Piece[] = []
  #nextPosition: number

  constructor(options: ReadAheadOptions) {
    this.path = options.file.path
    this.#options = options
    this.#nextPosition = options.from
  }

  /** `position` is where the last read has ended. It may fill only a part of `target`, and returns 0 at the file's end. */
  async read(target: Uint8Array, position: number): Promise<number> {
    const pieceCount = 2 + Math.floor(urgencyOf(this.#options.diskUser) ** 2 * maxUrgentPieces)
    while (this.#pieces.length < pieceCount && this.#nextPosition < this.#options.end) this.#beginPiece()
    const piece = this.#pieces[0]
    if (piece === undefined) return 0
    const { bytes, release } = piece.buffer
    const start = position - piece.position
    const count = bytes.copy(target, 0, start, await piece.count)
    if (start + count === bytes.length) {
      this.#pieces.shift()
      release()
    }
    return count
  }

  /** Resolves when no read is under way. */
  async close(): Promise<void> {
    for (const { buffer, count } of this.#pieces.splice(0)) {
      await count.catch(() => {})
      buffer.release()
    }
  }

  #beginPiece(): void {
    const { file, end, pieceBytes, buffers, disk, diskUser, signal } = this.#options
    const position = this.#nextPosition
    const buffer = buffers.borrow(Math.min(pieceBytes, end - position))
    const count = disk.run(diskUser, buffer.bytes.length, () => file.read(buffer.bytes, position), signal)
    // The error is thrown when the reader comes to this piece.
    count.catch(() => {})
    this.#pieces.push({ position, buffer, count })
    this.#nextPosition += buffer.bytes.length
  }
}
