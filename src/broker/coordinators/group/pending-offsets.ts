import { emptyMapBytes, type ProducerId, stringBytes } from '../../../foundation/base/index.ts'
import type { GroupOffsets } from './offsets.ts'
import type { CommittedOffset } from './records.ts'

interface PendingOffset {
  readonly producerId: ProducerId
  readonly value: CommittedOffset
  /** A later record for the partition has taken effect. The later record wins, because compaction keeps only the last one. */
  isSuperseded: boolean
}

const none: readonly PendingOffset[] = []

/** A group's offsets in open transactions. */
export class PendingOffsets {
  /** By topic and partition. In log order, at most one for each producer. No list and no map is empty. */
  #topics: Map<string, Map<number, readonly PendingOffset[]>> | undefined
  #listBytes = 0

  get isEmpty(): boolean {
    return this.#topics === undefined
  }

  get sizeBytes(): number {
    return 40 + (this.#topics === undefined ? 0 : emptyMapBytes * (1 + this.#topics.size) + this.#listBytes)
  }

  has(topic: string, partition: number): boolean {
    return this.#listOf(topic, partition) !== none
  }

  /** The latest pending offset of each partition. */
  *latest(): Generator<readonly [topic: string, partition: number, value: CommittedOffset]> {
    for (const [topic, partition, list] of this.#lists()) yield [topic, partition, list.at(-1)!.value]
  }

  add(topic: string, partition: number, producerId: ProducerId, value: CommittedOffset): void {
    const others = this.#listOf(topic, partition).filter((each) => each.producerId !== producerId)
    this.#setList(topic, partition, others.concat({ producerId, value, isSuperseded: false }))
  }

  /** An offset was committed outside of a transaction. */
  supersede(topic: string, partition: number): void {
    for (const each of this.#listOf(topic, partition)) each.isSuperseded = true
  }

  delete(topic: string, partition: number): void {
    if (this.has(topic, partition)) this.#setList(topic, partition, none)
  }

  /** Removes the producer's offsets. A commit moves them to `committed`. */
  end(producerId: ProducerId, result: 'commit' | 'abort', committed: GroupOffsets): void {
    for (const [topic, partition, list] of this.#lists()) {
      const index = list.findIndex((each) => each.producerId === producerId)
      if (index < 0) continue
      const { value, isSuperseded } = list[index]!
      if (result === 'commit' && !isSuperseded) {
        committed.set(topic, partition, value)
        for (const earlier of list.slice(0, index)) earlier.isSuperseded = true
      }
      this.#setList(topic, partition, list.toSpliced(index, 1))
    }
  }

  *#lists(): Generator<readonly [topic: string, partition: number, list: readonly PendingOffset[]]> {
    for (const [topic, partitions] of this.#topics ?? []) {
      for (const [partition, list] of partitions) yield [topic, partition, list]
    }
  }

  #listOf(topic: string, partition: number): readonly PendingOffset[] {
    return this.#topics?.get(topic)?.get(partition) ?? none
  }

  #setList(topic: string, partition: number, list: readonly PendingOffset[]): void {
    this.#listBytes += bytesOf(list) - bytesOf(this.#listOf(topic, partition))
    this.#topics ??= new Map()
    const partitions = this.#topics.get(topic) ?? new Map<number, readonly PendingOffset[]>()
    if (list.length > 0) partitions.set(partition, list)
    else partitions.delete(partition)
    if (partitions.size > 0) this.#topics.set(topic, partitions)
    else this.#topics.delete(topic)
    if (this.#topics.size === 0) this.#topics = undefined
  }
}

function bytesOf(list: readonly PendingOffset[]): number {
  return list.reduce((sum, { value }) => sum + 240 + stringBytes(value.metadata), 0)
}
