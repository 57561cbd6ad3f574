import type { Offset } from '../../../foundation/base/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { PartitionLog } from '../../../storage/log/index.ts'

/**
 * Says whether a leader can vouch for the end of an earlier leader epoch.
 *
 * A log takes the start of the next epoch that it knows for that end. But retention moves an epoch's start up, and a replica that
 * copies a compacted log sees an epoch begin at its first remaining batch. The true end may then be lower, and a follower may have
 * uncommitted records in between. So only the batch just below the end proves it.
 */
export class EpochEnds {
  readonly #log: PartitionLog
  /** By end offset; undefined while the log is read. */
  #checks: Map<Offset, boolean | undefined> | undefined
  readonly #takeoverOffset: Offset

  constructor(log: PartitionLog, takeoverOffset: Offset) {
    this.#log = log
    this.#takeoverOffset = takeoverOffset
  }

  /** Undefined: ask again in a moment. */
  isExact(endOffset: Offset): boolean | undefined {
    const { logStartOffset, localStartOffset } = this.#log
    if (endOffset <= logStartOffset) return false
    // This leader has seen its own epochs begin, and uploaded records are not compacted.
    if (endOffset >= this.#takeoverOffset || endOffset <= localStartOffset) return true
    this.#checks ??= new Map()
    const checks = this.#checks
    if (!checks.has(endOffset)) {
      checks.set(endOffset, undefined)
      // The log reports a failed read itself. A leader with damage must not make a follower delete its copy.
      void this.#hasBatchBelow(endOffset)
        .catch(() => true)
        .then((isExact) => checks.set(endOffset, isExact))
    }
    return checks.get(endOffset)
  }

  async #hasBatchBelow(endOffset: Offset): Promise<boolean> {
    const read = await this.#log.read({ fetchOffset: endOffset - 1, endOffset, maxBytes: 1, minOneBatch: true })
    if ('outOfRange' in read) return false
    const isFound = read.sizeBytes > 0 && new BatchView(read.chunks[0]!).baseOffset < endOffset
    read.release()
    return isFound
  }
}
