import type { Cluster } from '../../client/engine/index.ts'
import { connectionErrorText, latest, tryListOffsets } from '../../client/engine/index.ts'
import { type Offset, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import { isTransient } from './errors.ts'

/** A producer that is still running usually writes within this time. */
const quietMs = 2000
const pollMs = 100

/** The end offsets of partitions, by `partitionName`. */
export async function endOffsets(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
  isolationLevel: 0 | 1 = 0,
): Promise<ReadonlyMap<string, Offset>> {
  return await cluster.retrying(async () => {
    const results = await tryListOffsets(cluster, topicPartitions, latest, isolationLevel)
    const ends = new Map<string, Offset>()
    for (const topicPartition of topicPartitions) {
      const result = results.get(partitionName(topicPartition)) ?? (await cluster.unknownTopic(topicPartition.topic))
      if (typeof result !== 'number') throw result
      ends.set(partitionName(topicPartition), result)
    }
    return ends
  })
}

/** Like `endOffsets`. A topic with a partition that cannot be asked has a reason in `failures`, and no ends. */
export async function reachableEndOffsets(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
): Promise<{ ends: ReadonlyMap<string, Offset>; failures: ReadonlyMap<string, string> }> {
  let results: Awaited<ReturnType<typeof tryListOffsets>> | undefined
  try {
    await cluster.retrying(async () => {
      results = await tryListOffsets(cluster, topicPartitions, latest, 0)
      for (const result of results.values()) if (isTransient(result)) throw result
    })
  } catch (error) {
    if (results === undefined || !isTransient(error)) throw error
  }
  const [ends, failures] = [new Map<string, Offset>(), new Map<string, string>()]
  for (const topicPartition of topicPartitions) {
    const result = results!.get(partitionName(topicPartition))
    if (typeof result === 'number') ends.set(partitionName(topicPartition), result)
    else
      failures.set(
        topicPartition.topic,
        result === undefined ? `${partitionName(topicPartition)} is gone` : connectionErrorText(result),
      )
  }
  for (const topicPartition of topicPartitions)
    if (failures.has(topicPartition.topic)) ends.delete(partitionName(topicPartition))
  return { ends, failures }
}

/**
 * Waits until the transactions that are open now have ended, for at most the cluster's timeout. Returns the partitions in which one
 * is left. A partition that does not answer is not waited for.
 */
export async function awaitOpenTransactions(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
): Promise<readonly TopicPartition[]> {
  const { clock, timers } = cluster.platform
  const endMs = clock.monotonic() + cluster.timeoutMs
  const ends = await tryListOffsets(cluster, topicPartitions, latest, 0)
  for (let open = topicPartitions; ; await pause(timers, pollMs, { keepsAlive: true })) {
    const stable = await tryListOffsets(cluster, open, latest, 1)
    open = open.filter((each) => {
      const [stableOffset, endOffset] = [stable.get(partitionName(each)), ends.get(partitionName(each))]
      return typeof stableOffset === 'number' && typeof endOffset === 'number' && stableOffset < endOffset
    })
    if (open.length === 0 || clock.monotonic() >= endMs) return open
  }
}

export function firstDifference(
  left: ReadonlyMap<string, Offset>,
  right: ReadonlyMap<string, Offset>,
): string | undefined {
  return [...left.keys()].find((name) => left.get(name) !== right.get(name))
}

/**
 * Waits until nobody uses the partitions: their ends stand, no transaction is open, and `findLiveGroup` gives no reason.
 * Returns the ends. `onBusy` gets each reason to wait, and may throw to give up.
 */
export async function waitUntilQuiet(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
  findLiveGroup: () => Promise<string | undefined>,
  onBusy: (reason: string) => void,
): Promise<ReadonlyMap<string, Offset>> {
  const { clock, timers } = cluster.platform
  let ends = await endOffsets(cluster, topicPartitions)
  let movedMs = clock.monotonic()
  for (;;) {
    await pause(timers, pollMs, { keepsAlive: true })
    const now = await endOffsets(cluster, topicPartitions)
    const written = firstDifference(ends, now)
    if (written !== undefined) {
      ends = now
      movedMs = clock.monotonic()
      onBusy(`${written} is still being written`)
    }
    if (clock.monotonic() - movedMs < quietMs) continue
    const open = firstDifference(ends, await endOffsets(cluster, topicPartitions, 1))
    const reading = await findLiveGroup()
    if (open !== undefined) onBusy(`${open} has an open transaction`)
    else if (reading !== undefined) onBusy(reading)
    else {
      // A leader that has been replaced is quiet too.
      await cluster.confirmView([...new Set(topicPartitions.map(({ topic }) => topic))])
      if (firstDifference(ends, await endOffsets(cluster, topicPartitions)) === undefined) return ends
    }
  }
}
