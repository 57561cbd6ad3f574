import type { Offset } from '../../foundation/base/index.ts'
import { BatchView, batchHeaderBytes, checkBatch } from '../../foundation/protocol/index.ts'

/** A file or an object with whole batches. */
export interface Segment {
  readonly baseOffset: Offset
  /** The first batch may begin below `baseOffset`. In a segment file that would be damage. */
  readonly mayBeginEarlier?: boolean
  /** No batch reaches beyond it. Exclusive. */
  readonly maxEndOffset: Offset
  /** -1 if the segment is lost. */
  readonly sizeBytes: number
  /** Yields the segment's batches from `position` on, cut at any byte. */
  chunks(position: number): AsyncIterable<Buffer>
}

export interface Batch {
  readonly bytes: Buffer
  readonly baseOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  readonly leaderEpoch: number
  readonly crc: number
}

/** A damaged length must not make the reader hold a whole segment. No request can bring a larger batch by default. */
const maxBatchBytes = 128 * 1024 * 1024
/** The offset and the length, which the length does not count. */
const lengthEnd = 12

/** Moves forward over the sound batches of one copy of a partition. */
export class BatchCursor {
  /**
   * True if the copy may have lost records between the last `seek`'s offset and the batch that it returned. If false,
   * any gap there was in the log itself, as compaction leaves them.
   */
  followsHole = false
  readonly #segments: readonly Segment[]
  readonly #accepts: (batch: Batch) => boolean
  #index = -1
  #batches: AsyncGenerator<Batch | 'damage'> | undefined
  #batch: Batch | undefined

  constructor(segments: readonly Segment[], accepts: (batch: Batch) => boolean) {
    this.#segments = segments
    this.#accepts = accepts
  }

  /** The first accepted batch that ends above `offset`, which never goes back. */
  async seek(offset: Offset): Promise<Batch | undefined> {
    if (this.#batch !== undefined && this.#batch.endOffset > offset) return this.#batch
    const segments = this.#segments
    let index = Math.max(0, this.#index)
    while ((segments[index + 1]?.baseOffset ?? Infinity) <= offset) index++
    this.followsHole = this.#index < 0 && (segments[0]?.baseOffset ?? 0) > offset
    if (index !== this.#index) this.#enter(index)
    while (this.#batches !== undefined) {
      const { value, done } = await this.#batches.next()
      if (done === true) {
        const endOffset = segments[this.#index]!.maxEndOffset
        this.#enter(this.#index + 1)
        if ((segments[this.#index]?.baseOffset ?? 0) > Math.max(offset, endOffset)) this.followsHole = true
      } else if (value === 'damage' || !this.#accepts(value)) this.followsHole = true
      else if (value.endOffset <= offset) this.followsHole = false
      else {
        this.#batch = value
        return value
      }
    }
    return undefined
  }

  /** Passes over the batch that `seek` has returned, because it has turned out to be damaged. */
  reject(): void {
    this.#batch = undefined
  }

  #enter(index: number): void {
    const segment = this.#segments[index]
    this.#index = index
    this.#batches = segment && batchesOf(segment, 0)
  }
}

/** A batch's CRC does not cover its offset. So a batch that skips offsets waits until the next one has confirmed that. */
export async function* batchesOf(segment: Segment, position: number): AsyncGenerator<Batch | 'damage'> {
  let endOffset = segment.baseOffset
  let skipping: Batch | undefined
  for await (const batch of checkedBatchesOf(segment, position)) {
    // After DeleteRecords has cut into a batch, the first slice is named after the log start, and still has that whole batch.
    if (batch !== 'damage' && endOffset === segment.baseOffset && skipping === undefined && segment.mayBeginEarlier) {
      if (batch.endOffset > endOffset) endOffset = Math.min(endOffset, batch.baseOffset)
    }
    if (skipping !== undefined) {
      const isContradicted =
        batch !== 'damage' && batch.baseOffset >= endOffset && batch.baseOffset < skipping.baseOffset
      if (!isContradicted) endOffset = skipping.endOffset
      yield isContradicted ? 'damage' : skipping
      skipping = undefined
    }
    if (batch === 'damage' || batch.baseOffset < endOffset || batch.endOffset > segment.maxEndOffset) yield 'damage'
    else if (batch.baseOffset > endOffset) skipping = batch
    else {
      endOffset = batch.endOffset
      yield batch
    }
  }
  if (skipping !== undefined) yield skipping
}

/** Goes on after a wrong CRC, because the length still leads to the next batch. */
async function* checkedBatchesOf(segment: Segment, position: number): AsyncGenerator<Batch | 'damage'> {
  if (segment.sizeBytes < 0) return yield 'damage'
  let pending: Buffer[] = []
  let [pendingBytes, neededBytes] = [0, batchHeaderBytes]
  for await (const chunk of segment.chunks(position)) {
    pending.push(chunk)
    pendingBytes += chunk.length
    if (pendingBytes < neededBytes) continue
    const bytes = Buffer.concat(pending)
    let at = 0
    for (;;) {
      const check = checkBatch(bytes, at, bytes.length)
      if (check === 'truncated') break
      if (check !== 'ok' && check !== 'crc') return yield 'damage'
      const { baseOffset, lastOffset, leaderEpoch, crc, sizeBytes } = new BatchView(bytes, at)
      const batch = {
        bytes: bytes.subarray(at, at + sizeBytes),
        baseOffset,
        endOffset: lastOffset + 1,
        leaderEpoch,
        crc,
      }
      yield check === 'ok' ? batch : 'damage'
      at += sizeBytes
    }
    pending = [bytes.subarray(at)]
    pendingBytes = bytes.length - at
    neededBytes = pendingBytes < lengthEnd ? batchHeaderBytes : lengthEnd + bytes.readInt32BE(at + lengthEnd - 4)
    if (neededBytes > maxBatchBytes) break
  }
  if (pendingBytes > 0) yield 'damage'
}
