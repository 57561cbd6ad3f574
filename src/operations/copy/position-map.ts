import type { Offset, TopicPartition } from '../../foundation/base/index.ts'

/** Consecutive offsets. Both ends are included. */
export interface OffsetRange {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

/** Gives the new positions for those that groups, jobs and dead letters hold. Undefined for a partition that was not copied. */
export type PositionMap = (topicPartition: TopicPartition) => PartitionPositions | undefined

/** The map of a copy that keeps offsets. It ends at `endOf`, because new records will get the offsets from there on. */
export function sameOffsets(endOf: (topicPartition: TopicPartition) => Offset | undefined): PositionMap {
  return (topicPartition) => {
    const endOffset = endOf(topicPartition)
    return endOffset === undefined ? undefined : new PartitionPositions(endOffset)
  }
}

/** `count` records that had consecutive offsets, and have so again. */
interface Run {
  readonly oldOffset: Offset
  readonly newOffset: Offset
  count: number
}

/** The new offsets of one partition's records. They are in the old order, so a higher position never gets a lower one. */
export class PartitionPositions {
  /** The end of the new log; exclusive. */
  endOffset: Offset
  /** The first record of the new log that the old one lacks. No job of a group has ever been that record. */
  firstForeignOffset = Number.POSITIVE_INFINITY
  readonly #runs: Run[]

  /** Below `sharedEndOffset`, both logs have the same records at the same offsets. */
  constructor(sharedEndOffset: Offset) {
    this.endOffset = sharedEndOffset
    this.#runs = [{ oldOffset: 0, newOffset: 0, count: sharedEndOffset }]
  }

  /** Both offsets must be higher than those before. */
  add(oldOffset: Offset, newOffset: Offset): void {
    const last = this.#runs.at(-1)!
    if (oldOffset === last.oldOffset + last.count && newOffset === last.newOffset + last.count) last.count++
    else this.#runs.push({ oldOffset, newOffset, count: 1 })
    this.endOffset = newOffset + 1
  }

  addForeign(newOffset: Offset): void {
    this.firstForeignOffset = Math.min(this.firstForeignOffset, newOffset)
    this.endOffset = newOffset + 1
  }

  /** The new position of a reader whose next record was at `offset`. A negative offset means no position, and stays. */
  translate(offset: Offset): Offset {
    if (offset <= this.#runs[0]!.count) return offset
    const run = this.#runs[this.#indexOf(offset)]
    return run === undefined ? this.endOffset : run.newOffset + Math.max(0, offset - run.oldOffset)
  }

  /** The new offsets of exactly the records in the range. An offset without a copied record has none. */
  translateRange({ firstOffset, lastOffset }: OffsetRange): OffsetRange[] {
    const ranges: { firstOffset: Offset; lastOffset: Offset }[] = []
    for (let index = this.#indexOf(firstOffset); index < this.#runs.length; index++) {
      const { oldOffset, newOffset, count } = this.#runs[index]!
      if (oldOffset > lastOffset) break
      const first = newOffset + Math.max(0, firstOffset - oldOffset)
      const last = newOffset + Math.min(count - 1, lastOffset - oldOffset)
      if (ranges.at(-1)?.lastOffset === first - 1) ranges.at(-1)!.lastOffset = last
      else if (first <= last) ranges.push({ firstOffset: first, lastOffset: last })
    }
    return ranges
  }

  /** The index of the first run that ends above `offset`. */
  #indexOf(offset: Offset): number {
    let [low, high] = [0, this.#runs.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      const { oldOffset, count } = this.#runs[middle]!
      if (oldOffset + count > offset) high = middle
      else low = middle + 1
    }
    return low
  }
}
