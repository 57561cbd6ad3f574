/**
 * Finds the records of a segment that are newer than their batch's header says.
 *
 * A leader corrects such a header, but releases up to 0.7 did not for compressed batches, and sarama before 2025 always
 * sends -1. Stored batches are never rewritten, and the time index follows their headers. So the unchecked part of a
 * segment is read once: by the scrubber, or when retention, compaction or a search first depends on it.
 *
 * The `.timecheck` file of a large segment keeps the result, in big-endian numbers:
 *
 *     uint32  CRC-32C of the rest, and of the last checked bytes of the segment
 *     uint32  version, 1
 *     int64   number of checked bytes
 *     for each `NewerRecords`: int64 timestamp, int64 position
 *
 * It is only a cache, and is not synced. If it is missing, damaged, of a later version or about other batches, the segment
 * is read again.
 */
import { FileError, nextTurn, type Platform } from '../../../foundation/platform/index.ts'
import { BatchView, checkedMaxTimestamp, crc32c, int64At, setInt64 } from '../../../foundation/protocol/index.ts'
import { DamagedSegmentError } from '../errors.ts'
import { Mutex } from '../mutex.ts'
import type { PooledFile } from './handle-pool.ts'

/** The size of one read. A segment up to this size needs no file. */
export const checkStepBytes = 1024 * 1024
/** How far a producer's clock may be ahead of the broker's. A search skips what was written that long before its time. */
export const clockSkewMs = 60_000
const bytesPerTurn = 32 * 1024
const version = 1
const entryBytes = 16
const fingerprintBytes = 256

interface CheckedSegment {
  readonly log: PooledFile
  readonly sizeBytes: number
  readBatches(position: number, minBytes: number): Promise<Buffer>
}

/** Within one step from the batch at `position`, records up to `timestamp` have a header that says less. */
interface NewerRecords {
  readonly timestamp: number
  readonly position: number
}

export class TimestampCheck {
  /** Ascending by timestamp. */
  newerRecords: readonly NewerRecords[] = []
  readonly #segment: CheckedSegment
  readonly #platform: Platform
  readonly #mutex = new Mutex()
  /** Positions of the unchecked batches; `#to` is exclusive. */
  #from = 0
  #to: number
  #mustLoad: boolean
  /** The batch at `#from` is damaged. Reads and the scrubber report that, and the segment must still expire. */
  #isDamaged = false
  /** A step that overlaps a `reset` is void. */
  #resets = 0

  /** The batches that `segment` has now count as unchecked, unless its file says otherwise. */
  constructor(segment: CheckedSegment, platform: Platform) {
    this.#segment = segment
    this.#platform = platform
    this.#to = segment.sizeBytes
    this.#mustLoad = segment.sizeBytes > checkStepBytes
  }

  get isComplete(): boolean {
    return this.#from >= this.#to || this.#isDamaged || this.#segment.log.isDiscarded
  }

  /** True if every header is known to be right. */
  get areHeadersRight(): boolean {
    return this.#from >= this.#to && this.newerRecords.length === 0
  }

  /** The largest timestamp found that no header tells; -1 without one. */
  get largestTimestamp(): number {
    return this.newerRecords.at(-1)?.timestamp ?? -1
  }

  /** The batches from `position` on may never have been checked. */
  noteUnchecked(position: number): void {
    this.#isDamaged = false
    if (this.#from >= this.#to || position < this.#from) this.#from = position
    this.#to = this.#segment.sizeBytes
  }

  /** The segment was truncated. */
  reset(): void {
    if (this.areHeadersRight) return
    this.#resets++
    this.#isDamaged = false
    this.#from = this.newerRecords.length > 0 ? 0 : this.#from
    this.#to = this.#segment.sizeBytes
    this.newerRecords = []
  }

  /** Checks the rest. It may read the whole segment, so the caller must not hold the log's mutex. */
  async complete(inTurn = (step: () => Promise<void>) => step()): Promise<void> {
    if (this.#mustLoad) await this.#mutex.run(() => this.#load())
    if (this.isComplete) return
    try {
      while (!this.isComplete) await inTurn(() => this.#mutex.run(() => this.#step()))
      await this.store()
    } catch (error) {
      if (!(error instanceof DamagedSegmentError)) throw error
      this.#isDamaged = true
    }
  }

  async #step(): Promise<void> {
    if (this.isComplete) return
    const [from, resets, { log }] = [this.#from, this.#resets, this.#segment]
    const isVoid = () => resets !== this.#resets || log.isDiscarded
    const bytes = await this.#segment
      .readBatches(from, Math.min(checkStepBytes, this.#to - from))
      .catch((error: unknown) => {
        if (!isVoid()) throw error
        return Buffer.alloc(0)
      })
    let timestamp = -1
    for await (const [view, checked] of checkedBatches(bytes, this.#platform)) {
      if (checked > view.maxTimestamp && view.computeCrc() === view.crc) timestamp = Math.max(timestamp, checked)
    }
    if (isVoid()) return
    if (timestamp > this.largestTimestamp) this.newerRecords = [...this.newerRecords, { timestamp, position: from }]
    this.#from = bytes.length > 0 ? from + bytes.length : this.#to
  }

  /** Writes the `.timecheck` file. A failure only costs another check. */
  async store(): Promise<void> {
    if (this.#segment.sizeBytes <= checkStepBytes) return
    await this.#mutex.run(async () => {
      await this.#load()
      await this.#write().catch(ignoreFileError)
    })
  }

  async #write(): Promise<void> {
    const content = Buffer.alloc(entryBytes * (1 + this.newerRecords.length))
    content.writeUInt32BE(version, 4)
    setInt64(content, 8, this.#from >= this.#to ? this.#segment.sizeBytes : this.#from)
    for (const [index, { timestamp, position }] of this.newerRecords.entries()) {
      setInt64(content, entryBytes * (index + 1), timestamp)
      setInt64(content, entryBytes * (index + 1) + 8, position)
    }
    content.writeUInt32BE(await this.#checksumOf(content))
    if (this.#segment.log.isDiscarded) return
    // In one turn, so that the segment is not removed meanwhile.
    const file = this.#platform.files.openSync(this.#path, 'create')
    try {
      file.writeSync([content], 0)
      file.truncateSync(content.length)
    } finally {
      file.closeSync()
    }
  }

  async #load(): Promise<void> {
    if (!this.#mustLoad) return
    this.#mustLoad = false
    const resets = this.#resets
    const content = await this.#platform.files.readFile(this.#path, checkStepBytes).catch(ignoreFileError)
    if (!content?.length || content.length % entryBytes !== 0 || content.readUInt32BE(4) !== version) return
    const checkedBytes = int64At(content, 8)
    if (checkedBytes < 0 || checkedBytes > this.#segment.sizeBytes) return
    const checksum = await this.#checksumOf(content).catch(ignoreFileError)
    if (checksum !== content.readUInt32BE(0) || resets !== this.#resets) return
    this.#from = checkedBytes
    this.newerRecords = Array.from({ length: content.length / entryBytes - 1 }, (_, index) => {
      const at = entryBytes * (index + 1)
      return { timestamp: int64At(content, at), position: int64At(content, at + 8) }
    })
  }

  async #checksumOf(content: Buffer): Promise<number> {
    const { log } = this.#segment
    const checkedBytes = int64At(content, 8)
    const fingerprint = Buffer.alloc(Math.min(fingerprintBytes, checkedBytes))
    if (!log.isDiscarded) await log.read(fingerprint, checkedBytes - fingerprint.length)
    return crc32c(fingerprint, crc32c(content.subarray(4)))
  }

  get #path(): string {
    return this.#segment.log.path.replace(/log$/, 'timecheck')
  }
}

type Workers = Pick<Platform, 'offload' | 'timers'>

/** Each batch that has records, with its true largest timestamp. The view is valid until the next. */
export async function* checkedBatches(batches: Buffer, workers: Workers): AsyncIterable<[BatchView, number]> {
  const view = new BatchView(batches)
  for (let at = 0, turnAt = 0; at < batches.length; at += view.sizeBytes) {
    if (view.moveTo(batches, at).recordCount > 0) yield [view, await checkedMaxTimestamp(view, workers)]
    if (at - turnAt < bytesPerTurn) continue
    turnAt = at
    await nextTurn(workers.timers)
  }
}

/** The true largest timestamp of whole batches; -1 without one. */
export async function checkedTimestampOf(batches: Buffer, workers: Workers): Promise<number> {
  let largest = -1
  for await (const [, timestamp] of checkedBatches(batches, workers)) largest = Math.max(largest, timestamp)
  return largest
}

export function ignoreFileError(error: unknown): undefined {
  if (!(error instanceof FileError)) throw error
}
