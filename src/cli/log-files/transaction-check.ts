import { type BatchView, CorruptBatchError, readMarker } from '../../foundation/protocol/index.ts'
import { AbortedIndex, type AbortedTransaction, abortedEntryBytes } from '../../storage/log/index.ts'
import type { Findings } from './findings.ts'

/** Compares a partition's `.txnindex` files with the transactions in its batches. */
export class TransactionCheck {
  readonly #findings: Findings
  readonly #indexedOffset: number
  /** First offset of each producer's open transaction. */
  readonly #open = new Map<number, number>()
  #file = ''
  #index: AbortedIndex | undefined
  #next = 0

  /** Markers are compared below `indexedOffset`. A start rebuilds the entries from there on. */
  constructor(findings: Findings, indexedOffset: number) {
    this.#findings = findings
    this.#indexedOffset = indexedOffset
  }

  /** `bytes` is undefined if the segment has no index. */
  onSegment(file: string, bytes: Buffer | undefined, baseOffset: number): void {
    const index = new AbortedIndex(bytes)
    const position = index.findDamage(baseOffset)
    if (position !== undefined) this.#findings.fault(file, 'An entry is incomplete, out of order or invalid', position)
    this.#file = file
    this.#index = position === undefined ? index : undefined
    this.#next = 0
  }

  onBatch(view: BatchView): void {
    const { producerId, lastOffset } = view
    const firstOffset = this.#open.get(producerId)
    const result = resultOf(view)
    if (result !== undefined) this.#open.delete(producerId)
    else if (view.isTransactional && !view.isControl) this.#open.set(producerId, firstOffset ?? view.baseOffset)
    if (this.#index === undefined || lastOffset >= this.#indexedOffset) return
    const entry = this.#takeEntries(this.#index, view, result === 'abort')
    if (result !== 'abort' || firstOffset === undefined) return
    // The entry may begin earlier, because retention and compaction remove batches.
    if (entry !== undefined && entry.firstOffset <= firstOffset) return
    this.#findings.fault(
      this.#file,
      `The index lacks the aborted transaction of producer ${producerId}, offsets ${firstOffset} to ${lastOffset}`,
    )
  }

  /** Reports the transactions that are open at the end of the log. */
  onEnd(partition: string): void {
    for (const [producerId, firstOffset] of this.#open) {
      this.#findings.note(partition, `Producer ${producerId} has an open transaction from offset ${firstOffset}`)
    }
  }

  /** Consumes the entries up to the batch. Returns the batch's own entry and reports the others. */
  #takeEntries(index: AbortedIndex, view: BatchView, isAbort: boolean): AbortedTransaction | undefined {
    for (const end = index.countBelow(view.lastOffset + 1); this.#next < end;) {
      const position = this.#next * abortedEntryBytes
      const entry = index.at(this.#next++)
      if (isAbort && entry.lastOffset === view.lastOffset && entry.producerId === view.producerId) return entry
      this.#findings.fault(
        this.#file,
        `Producer ${entry.producerId} has no abort marker at offset ${entry.lastOffset}`,
        position,
      )
    }
    return undefined
  }
}

function resultOf(view: BatchView): 'commit' | 'abort' | undefined {
  try {
    return readMarker(view)?.result
  } catch (error) {
    if (error instanceof CorruptBatchError) return undefined // the check of records reports it
    throw error
  }
}
