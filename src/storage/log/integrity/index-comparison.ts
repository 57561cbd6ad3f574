import type { Offset } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import { largestTimestampOf, offsetEntryBytes, timeEntryBytes } from '../segments/indexes.ts'

/** Reports an entry that would mislead a look-up. `position` is that of the entry in its file. */
type IndexReport = (extension: 'index' | 'timeindex', message: string, position: number) => void

/**
 * Compares every entry of a segment's `.index` and `.timeindex` with its batches, which are visited in order.
 *
 * An entry is wrong if a look-up that follows it would skip a record. An entry can also be harmless without being exact:
 * Apache Kafka writes one entry for an append of several batches. `log verify` accepts such entries, because it also reads
 * Kafka's directories. Rookery writes only exact ones, so the scrubber rebuilds any other.
 */
export class IndexComparison {
  readonly #baseOffset: Offset
  readonly #offsets: Buffer
  readonly #times: Buffer
  readonly #onWrong: IndexReport | undefined
  /** Positions of the first entries that were not compared yet. */
  #offsetAt = 0
  #timeAt = 0
  #largestTimestamp = -1
  #lastOffset: Offset = -1
  #isExact = true

  constructor(baseOffset: Offset, offsets: Buffer, times: Buffer, onWrong?: IndexReport) {
    this.#baseOffset = baseOffset
    this.#onWrong = onWrong
    this.#offsets = this.#wholeEntries('index', offsets, offsetEntryBytes)
    this.#times = this.#wholeEntries('timeindex', times, timeEntryBytes)
    const unsorted = 'Index entries are not in increasing order'
    for (let at = offsetEntryBytes; at < this.#offsets.length; at += offsetEntryBytes) {
      const [previous, entry] = [this.#offsetEntry(at - offsetEntryBytes)!, this.#offsetEntry(at)!]
      if (entry.offset <= previous.offset || entry.position <= previous.position) this.#report('index', unsorted, at)
    }
    for (let at = timeEntryBytes; at < this.#times.length; at += timeEntryBytes) {
      const [previous, entry] = [this.#timeEntry(at - timeEntryBytes)!, this.#timeEntry(at)!]
      if (entry.timestamp <= previous.timestamp || entry.offset < previous.offset)
        this.#report('timeindex', unsorted, at)
    }
  }

  /** True if the indexes are as Rookery writes them for a closed segment. Valid after `finish`. */
  get isExact(): boolean {
    return this.#isExact
  }

  visit(view: BatchView, position: number): void {
    const { baseOffset, lastOffset } = view
    for (
      let entry = this.#offsetEntry();
      entry !== undefined && entry.position <= position;
      entry = this.#offsetEntry()
    ) {
      if (entry.position < position) this.#reportOffset(entry, 'where no batch begins')
      else if (entry.offset < baseOffset)
        this.#reportOffset(entry, `but the batch there begins at offset ${baseOffset}`)
      else if (entry.offset !== lastOffset) this.#isExact = false
      this.#offsetAt += offsetEntryBytes
    }
    this.#compareTimesBelow(lastOffset)
    this.#largestTimestamp = Math.max(this.#largestTimestamp, largestTimestampOf(view))
    this.#lastOffset = lastOffset
  }

  /** Reports the entries beyond the last batch, which ends at `endPosition`. */
  finish(endPosition: number): void {
    const byOffset = this.#offsetEntry()
    if (byOffset !== undefined) this.#reportOffset(byOffset, `past the end of the last batch at ${endPosition}`)
    this.#compareTimesBelow(this.#lastOffset + 1)
    const byTime = this.#timeEntry()
    if (byTime !== undefined) {
      const message = `The entry for offset ${byTime.offset} is past the segment's last offset, ${this.#lastOffset}`
      this.#report('timeindex', message, this.#timeAt)
    }
    // Retention takes the last entry for the segment's largest timestamp.
    const last = this.#timeEntry(this.#times.length - timeEntryBytes)
    if ((last?.timestamp ?? -1) !== this.#largestTimestamp) this.#isExact = false
  }

  /** All batches below `endOffset` have been visited. None up to an entry's offset may be newer than the entry. */
  #compareTimesBelow(endOffset: Offset): void {
    for (let entry = this.#timeEntry(); entry !== undefined && entry.offset < endOffset; entry = this.#timeEntry()) {
      const { offset, timestamp } = entry
      if (timestamp < this.#largestTimestamp) {
        const found = `a batch at or before that offset has timestamp ${this.#largestTimestamp}`
        this.#report(
          'timeindex',
          `The entry for offset ${offset} has timestamp ${timestamp}, but ${found}`,
          this.#timeAt,
        )
      } else if (timestamp !== this.#largestTimestamp || offset !== this.#lastOffset) this.#isExact = false
      this.#timeAt += timeEntryBytes
    }
  }

  #offsetEntry(at = this.#offsetAt): { readonly offset: Offset; readonly position: number } | undefined {
    if (at >= this.#offsets.length) return undefined
    return { offset: this.#baseOffset + this.#offsets.readInt32BE(at), position: this.#offsets.readInt32BE(at + 4) }
  }

  #timeEntry(at = this.#timeAt): { readonly timestamp: number; readonly offset: Offset } | undefined {
    if (at < 0 || at >= this.#times.length) return undefined
    const timestamp = this.#times.readInt32BE(at) * 2 ** 32 + this.#times.readUInt32BE(at + 4)
    return { timestamp, offset: this.#baseOffset + this.#times.readInt32BE(at + 8) }
  }

  #wholeEntries(extension: 'index' | 'timeindex', bytes: Buffer, entryBytes: number): Buffer {
    const end = bytes.length - (bytes.length % entryBytes)
    if (end < bytes.length) this.#report(extension, 'The file ends in the middle of an entry', end)
    return bytes.subarray(0, end)
  }

  #reportOffset({ offset, position }: { readonly offset: Offset; readonly position: number }, flaw: string): void {
    this.#report('index', `The entry for offset ${offset} points to position ${position}, ${flaw}`, this.#offsetAt)
  }

  #report(extension: 'index' | 'timeindex', message: string, position: number): void {
    this.#isExact = false
    this.#onWrong?.(extension, message, position)
  }
}
