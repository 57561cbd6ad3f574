/** The verdicts and advice that `rookery doctor`, the commands and the console share. Backticks enclose commands. */
import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import { isPermissionError } from '../errors.ts'
import { describeTopicSettings } from './configs.ts'
import { listReassignments } from './reassignments.ts'

/** The threshold of the alert `RookeryDiskLow`. */
const minFreeShare = 0.15
/** With less, the next writes may fill the disk. */
const minFreeBytes = 64 * 1024 * 1024

export function diskSpaceOf(freeBytes: number, totalBytes: number): 'enough' | 'low' | 'critical' {
  if (freeBytes < minFreeBytes) return 'critical'
  return freeBytes < totalBytes * minFreeShare ? 'low' : 'enough'
}

/** The remedies that delete records come last. */
export const diskAdvice: readonly string[] = [
  'Add space. If other brokers have room, `rookery rebalance` evens out the bytes',
  'Otherwise shorten the retention of the largest topics (retention.ms, retention.bytes), which deletes records',
]

export const quorumAdvice: readonly string[] = [
  'Start a majority of the voters. Until then no leader is elected, and no topic can be changed',
  'If a majority is lost for good, stop a node that has kept its data, and run `rookery quorum rescue` on it. The runbook "A majority is lost for good" has all steps',
]

export const minIsrKey = 'min.insync.replicas'

interface ReplicaSets {
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /** The replicas that a reassignment adds. */
  readonly adding: readonly number[]
}

/** True if writes with acks=all succeed. Brokers require no more than the partition has, and an added replica counts once in sync. */
export function takesWrites({ replicas, isr, adding }: ReplicaSets, minIsr: number): boolean {
  return isr.length >= Math.min(minIsr, replicas.filter((id) => isr.includes(id) || !adding.includes(id)).length)
}

interface IncompletePartition extends TopicPartition, ReplicaSets {
  readonly name: string
  readonly leaderId: number
  readonly minIsr: number
}

/** The partitions that have a leader and a replica out of sync. Only these can be below their minimum. */
export async function findIncompletePartitions(cluster: Cluster): Promise<IncompletePartition[]> {
  const found = (await cluster.allTopics()).flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ leaderId, isr, replicas }) => leaderId >= 0 && isr.length < replicas.length)
      .map((each) => ({ ...each, topic, name: partitionName(topic, each.partition) })),
  )
  if (found.length === 0) return []
  const moves = await listReassignments(cluster).catch((error: unknown) => {
    if (isPermissionError(error)) return []
    throw error
  })
  const adding = new Map(moves.map((each) => [partitionName(each), each.adding]))
  const settings = await describeTopicSettings(cluster, [...new Set(found.map(({ topic }) => topic))], [minIsrKey])
  const minIsrs = new Map(settings.map(({ topic, effective }) => [topic, effective.get(minIsrKey)]))
  return found.map((each) => ({
    ...each,
    adding: adding.get(each.name) ?? [],
    minIsr: Number(minIsrs.get(each.topic) ?? 1),
  }))
}
