import type { Offset } from '../base/index.ts'

/** Kafka's numbers for the stored states. An acquired record is stored as it was before. */
export const deliveryStates = { available: 0, acknowledged: 2, archiving: 3, archived: 4 } as const

/** The history of a job that a worker has postponed. The record's delivery count begins again after it. */
export interface Retry {
  /** Rises with each postponement. It orders the writes of an offset. */
  readonly sequence: number
  /** The deliveries before those of the delivery count. */
  readonly deliveries: number
  /** The attempts that have failed. */
  readonly attempts: number
  /** End of the delay, in milliseconds since 1970. */
  readonly dueMs: number
  /** Length of the delay. It limits the wait if `dueMs` comes from a clock that was ahead. -1 if release 0.5 stored it. */
  readonly delayMs: number
}

/** The stored state of consecutive offsets. Both ends are included. */
export interface StateBatch {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  readonly deliveryState: number
  readonly deliveryCount: number
  readonly retry?: Retry | null | undefined
  /**
   * Above 0 for finished offsets that `clear` has ended, and whose jobs may still hold their ids. They keep the start offset
   * back, and so their records, until their ids are freed or this time has come. To 0.15 they are just finished.
   */
  readonly clearedUntilMs?: number | undefined
}

/** Delays that end at the same time are alike, whatever their lengths. */
export function isSameRetry(left: StateBatch['retry'], right: StateBatch['retry']): boolean {
  if (!left || !right) return !left && !right
  return (
    left.dueMs === right.dueMs &&
    left.sequence === right.sequence &&
    left.deliveries === right.deliveries &&
    left.attempts === right.attempts
  )
}

export function isFinished({ deliveryState }: StateBatch): boolean {
  return deliveryState === deliveryStates.acknowledged || deliveryState === deliveryStates.archived
}

/**
 * Merges two sorted lists without overlaps into one, and drops the offsets below `startOffset`. Where both have an
 * offset, the state that has advanced further wins. So a repeated or late write cannot undo a newer one.
 */
export function mergeBatches(
  left: readonly StateBatch[],
  right: readonly StateBatch[],
  startOffset: Offset,
): StateBatch[] {
  const merged: StateBatch[] = []
  let next = startOffset
  let l = 0
  let r = 0
  for (;;) {
    while (l < left.length && left[l]!.lastOffset < next) l++
    while (r < right.length && right[r]!.lastOffset < next) r++
    const heads = [left[l], right[r]].filter((batch) => batch !== undefined)
    if (heads.length === 0) return merged
    const firstOffset = Math.max(next, Math.min(...heads.map((batch) => batch.firstOffset)))
    const ends = heads.map((batch) => (batch.firstOffset > firstOffset ? batch.firstOffset - 1 : batch.lastOffset))
    const lastOffset = Math.min(...ends)
    const winner = heads.filter((batch) => batch.firstOffset <= firstOffset).reduce(further)
    const last = merged.at(-1)
    const continues =
      last?.lastOffset === firstOffset - 1 &&
      last.deliveryState === winner.deliveryState &&
      last.deliveryCount === winner.deliveryCount &&
      (last.clearedUntilMs ?? 0) === (winner.clearedUntilMs ?? 0) &&
      isSameRetry(last.retry, winner.retry)
    if (continues) merged[merged.length - 1] = { ...last, lastOffset }
    else merged.push({ ...winner, firstOffset, lastOffset })
    next = lastOffset + 1
  }
}

/** The batches without the offsets from `endOffset` on. */
export function truncateBatches(batches: readonly StateBatch[], endOffset: Offset): StateBatch[] {
  return batches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map((batch) => ({ ...batch, lastOffset: Math.min(batch.lastOffset, endOffset - 1) }))
}

function further(a: StateBatch, b: StateBatch): StateBatch {
  const order =
    stageOf(a) - stageOf(b) ||
    (a.retry?.sequence ?? 0) - (b.retry?.sequence ?? 0) ||
    a.deliveryCount - b.deliveryCount ||
    a.deliveryState - b.deliveryState
  return order >= 0 ? a : b
}

function stageOf(batch: StateBatch): number {
  if (isFinished(batch)) return batch.clearedUntilMs ? 2 : 3
  return batch.deliveryState === deliveryStates.archiving ? 1 : 0
}
