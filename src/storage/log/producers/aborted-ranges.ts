import type { BatchView } from '../../../foundation/protocol/index.ts'
import type { AbortedTransaction } from '../types.ts'

/** Finds the aborted transaction that a batch belongs to. */
export class AbortedRanges {
  readonly #byProducer: ReadonlyMap<number, readonly AbortedTransaction[]>

  /** `aborted` is in marker order. */
  constructor(aborted: readonly AbortedTransaction[] = []) {
    this.#byProducer = Map.groupBy(aborted, ({ producerId }) => producerId)
  }

  /** Works for data batches and for markers. */
  find(view: BatchView): AbortedTransaction | undefined {
    const ranges = view.isTransactional ? this.#byProducer.get(view.producerId) : undefined
    if (ranges === undefined) return undefined
    const { baseOffset } = view
    let low = 0
    let high = ranges.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (ranges[middle]!.lastOffset < baseOffset) low = middle + 1
      else high = middle
    }
    const next = ranges[low]
    return next !== undefined && next.firstOffset <= baseOffset ? next : undefined
  }
}
