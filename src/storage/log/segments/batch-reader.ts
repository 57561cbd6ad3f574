import { assert, type Offset } from '../../../foundation/base/index.ts'
import { BatchView, batchHeaderBytes, checkBatchShape } from '../../../foundation/protocol/index.ts'
import { DamagedSegmentError } from '../errors.ts'
import { offsetFaultOf } from './batch-scan.ts'
import type { PooledFile } from './handle-pool.ts'

/** No broker takes batches of this size: a length that claims more is damage. */
const maxBatchBytes = 256 * 1024 * 1024

/**
 * Whole batches of a file, one after the other, each checked, through one buffer that grows for larger ones:
 *
 *     while (await reader.fill()) for (let batch = reader.take(); batch !== undefined; batch = reader.take()) ...
 *
 * Throws `DamagedSegmentError` at a damaged batch.
 */
export class BatchReader {
  readonly #file: Pick<PooledFile, 'path' | 'read'>
  readonly #view: BatchView
  #buffer: Buffer
  /** File position of the next read. */
  #next: number
  readonly #end: number
  #nextOffset: Offset
  readonly #endOffset: Offset
  #taken = 0
  #filled = 0
  #wanted = 0

  /** From position `from`, where a batch begins, to `end`, exclusive. */
  constructor(options: {
    readonly file: Pick<PooledFile, 'path' | 'read'>
    readonly from: number
    readonly end: number
    readonly offsets: { readonly baseOffset: Offset; readonly endOffset: Offset }
    readonly bufferBytes: number
  }) {
    this.#file = options.file
    this.#next = options.from
    this.#end = options.end
    this.#nextOffset = options.offsets.baseOffset
    this.#endOffset = options.offsets.endOffset
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(batchHeaderBytes, options.bufferBytes))
    this.#view = new BatchView(this.#buffer)
  }

  /** The offset after the last batch that was taken. */
  get nextOffset(): Offset {
    return this.#nextOffset
  }

  /** Reads more, once `take` has no batch left. Returns the number of bytes read; 0 at the end. */
  async fill(): Promise<number> {
    const rest = this.#filled - this.#taken
    if (this.#next === this.#end && rest === 0) return 0
    if (this.#wanted > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(this.#wanted)
      this.#buffer.copy(larger, 0, this.#taken, this.#filled)
      this.#buffer = larger
    } else {
      this.#buffer.copyWithin(0, this.#taken, this.#filled)
    }
    this.#taken = 0
    this.#filled = rest
    const target = this.#buffer.subarray(rest, rest + Math.min(this.#buffer.length - rest, this.#end - this.#next))
    assert(target.length > 0 || this.#next === this.#end, 'there is room to read on')
    const count = target.length === 0 ? 0 : await this.#file.read(target, this.#next)
    if (count === 0) throw this.#damage('truncated')
    this.#next += count
    this.#filled += count
    return count
  }

  /** The next batch, valid until `fill`; undefined when more must be read first. */
  take(): BatchView | undefined {
    const available = this.#filled - this.#taken
    if (available === 0) return undefined
    const rest = available + this.#end - this.#next
    if (available < batchHeaderBytes) {
      if (rest < batchHeaderBytes) throw this.#damage('truncated')
      return undefined
    }
    const shape = checkBatchShape(this.#buffer, this.#taken, this.#taken + rest)
    if (shape !== 'ok') throw this.#damage(shape)
    const view = this.#view.moveTo(this.#buffer, this.#taken)
    const { sizeBytes } = view
    if (sizeBytes > maxBatchBytes) throw this.#damage('length')
    if (sizeBytes > available) {
      this.#wanted = sizeBytes
      return undefined
    }
    if (view.lastOffsetDelta < 0) throw this.#damage('offset delta')
    if (view.computeCrc() !== view.crc) throw this.#damage('crc')
    const fault = offsetFaultOf(view.baseOffset, view.lastOffset, this.#nextOffset, this.#endOffset)
    if (fault !== undefined) throw this.#damage(fault)
    this.#nextOffset = view.lastOffset + 1
    this.#taken += sizeBytes
    return view
  }

  #damage(fault: string): DamagedSegmentError {
    const position = this.#next - (this.#filled - this.#taken)
    return new DamagedSegmentError(this.#file.path, position, fault)
  }
}
