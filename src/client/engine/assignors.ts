/** The assignors that the leader of a classic group can run. */
import type { TopicPartition } from '../../foundation/base/index.ts'

export interface Subscription {
  readonly memberId: string
  readonly instanceId?: string | null
  readonly topics: readonly string[]
}

/**
 * Kafka's range assignment: of each topic every subscribed member gets a run of neighbouring partitions, in the order of the
 * member ids; the first ones get one more where it doesn't come out even. Static members come first, by instance id, which
 * outlasts their restarts. Every member is in the result.
 */
export function assignRanges(
  subscriptions: readonly Subscription[],
  partitionCounts: ReadonlyMap<string, number>,
): ReadonlyMap<string, readonly TopicPartition[]> {
  const assigned = new Map<string, TopicPartition[]>(subscriptions.map(({ memberId }) => [memberId, []]))
  for (const [topic, count] of partitionCounts) {
    const members = subscriptions
      .filter(({ topics }) => topics.includes(topic))
      .sort((left, right) => (rankOf(left) < rankOf(right) ? -1 : 1))
      .map(({ memberId }) => memberId)
    let partition = 0
    for (const [i, memberId] of members.entries()) {
      const share = Math.floor(count / members.length) + (i < count % members.length ? 1 : 0)
      for (let taken = 0; taken < share; taken++) assigned.get(memberId)!.push({ topic, partition: partition++ })
    }
  }
  return assigned
}

/** Kafka's round-robin assignment: the partitions of all topics go to the members in turn, skipping those not subscribed. */
export function assignInTurn(
  subscriptions: readonly Subscription[],
  partitionCounts: ReadonlyMap<string, number>,
): ReadonlyMap<string, readonly TopicPartition[]> {
  const assigned = new Map<string, TopicPartition[]>(subscriptions.map(({ memberId }) => [memberId, []]))
  const members = subscriptions.toSorted((left, right) => (rankOf(left) < rankOf(right) ? -1 : 1))
  let turn = 0
  for (const [topic, count] of partitionCounts) {
    const isSubscribed = members.map(({ topics }) => topics.includes(topic))
    if (!isSubscribed.includes(true)) continue
    for (let partition = 0; partition < count; partition++) {
      while (!isSubscribed[turn % members.length]) turn++
      assigned.get(members[turn++ % members.length]!.memberId)!.push({ topic, partition })
    }
  }
  return assigned
}

function rankOf({ memberId, instanceId }: Subscription): string {
  return instanceId ? `0${instanceId}` : `1${memberId}`
}
