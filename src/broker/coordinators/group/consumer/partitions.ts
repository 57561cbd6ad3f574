import type { Uuid } from '../../../../foundation/base/index.ts'

interface TopicPartitions {
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

/** A set of partitions, in the shape of requests and records. A client's list may have any order, and duplicates. */
export type Partitions = readonly TopicPartitions[]

/** Partitions of a member, each with the member epoch in which it was assigned (KIP-1251). */
export type HeldPartitions = readonly (TopicPartitions & {
  /** Parallel to `partitions`. Empty or null in a record that has none. */
  readonly assignmentEpochs: readonly number[] | null
})[]

/** A number for each of some partitions. */
export class PartitionMap {
  readonly #topics = new Map<Uuid, Map<number, number>>()

  /** Maps each partition to 0. */
  static of(list: Partitions): PartitionMap {
    const map = new PartitionMap()
    for (const { topicId, partitions } of list) for (const partition of partitions) map.set(topicId, partition, 0)
    return map
  }

  /** Maps each partition to its assignment epoch, or to `memberEpoch` if it has none. */
  static ofEpochs(list: HeldPartitions, memberEpoch: number): PartitionMap {
    const map = new PartitionMap()
    for (const { topicId, partitions, assignmentEpochs } of list) {
      for (let i = 0; i < partitions.length; i++) map.set(topicId, partitions[i]!, assignmentEpochs?.[i] ?? memberEpoch)
    }
    return map
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0
  }

  get(topicId: Uuid, partition: number): number | undefined {
    return this.#topics.get(topicId)?.get(partition)
  }

  has(topicId: Uuid, partition: number): boolean {
    return this.get(topicId, partition) !== undefined
  }

  hasAny(list: Partitions): boolean {
    return list.some(({ topicId, partitions }) => partitions.some((partition) => this.has(topicId, partition)))
  }

  set(topicId: Uuid, partition: number, value: number): void {
    const partitions = this.#topics.get(topicId)
    if (partitions === undefined) this.#topics.set(topicId, new Map([[partition, value]]))
    else partitions.set(partition, value)
  }

  delete(topicId: Uuid, partition: number): void {
    const partitions = this.#topics.get(topicId)
    if (partitions?.delete(partition) === true && partitions.size === 0) this.#topics.delete(topicId)
  }

  /** Sorted by topic id and partition, with the numbers as assignment epochs. */
  toHeld(): HeldPartitions {
    return [...this.#topics.keys()].sort().map((topicId) => {
      const epochs = this.#topics.get(topicId)!
      const partitions = [...epochs.keys()].sort((left, right) => left - right)
      return { topicId, partitions, assignmentEpochs: partitions.map((partition) => epochs.get(partition)!) }
    })
  }
}

/** Clients mostly report their partitions as they got them, which needs no look-ups. */
export function includesAll(whole: Partitions, part: Partitions): boolean {
  if (part.length === 0 || isSameSorted(whole, part)) return true
  const map = PartitionMap.of(whole)
  return part.every(({ topicId, partitions }) => partitions.every((partition) => map.has(topicId, partition)))
}

/** Both lists must be sorted by topic id and partition, as all stored ones are. */
export function isSameSorted(left: Partitions, right: Partitions): boolean {
  return (
    left.length === right.length &&
    left.every(
      ({ topicId, partitions }, i) => topicId === right[i]!.topicId && isSameList(partitions, right[i]!.partitions),
    )
  )
}

export function isSameList<T>(left: readonly T[], right: readonly T[]): boolean {
  return left === right || (left.length === right.length && left.every((each, i) => each === right[i]))
}

export function sortedNames(names: Iterable<string>): readonly string[] {
  return [...new Set(names)].sort()
}
