import { counted, partitionName, RookeryError, someOf } from '../../../foundation/base/index.ts'
import type { Cluster } from '../cluster.ts'
import { earliest, latest, tryListOffsets } from '../offsets.ts'
import type { ConfigChange, ConfigResource } from './configs.ts'
import { describeLogDirs } from './log-dirs.ts'
import { compactionDelayKeys, type RetentionChange, retentionChanges } from './retention-change.ts'

/** The records or bytes that would be deleted in each partition that could be checked. */
type Amounts = ReadonlyMap<RetentionChange, number>

/** Warns if a shorter or smaller retention, a new cleanup policy or an earlier compaction would delete records that exist now. */
export async function retentionWarnings(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  changes: readonly ConfigChange[],
): Promise<string[]> {
  const { partitions: all, uncheckedTopics } = await retentionChanges(cluster, resources, changes)
  if (all.length === 0 && uncheckedTopics.size === 0) return []
  const lowered = (limit: 'ms' | 'bytes') =>
    Map.groupBy(
      all.filter(({ before, after }) => after[limit] < before[limit]),
      ({ after }) => after[limit],
    )
  const timeBefore = (ms: number) => BigInt(Math.max(0, cluster.platform.clock.now() - ms))
  const warnings: string[] = []
  if (uncheckedTopics.size > 0)
    warnings.push(
      `This may delete records of ${someOf([...uncheckedTopics])}: the settings that would apply could not be read`,
    )
  for (const [ms, topicPartitions] of lowered('ms')) {
    const counts = await recordsBefore(cluster, topicPartitions, timeBefore(ms))
    warnings.push(
      ...warningsOf(`retention.ms=${ms}`, topicPartitions, counts, (sum) => `up to ${counted(sum, 'record')}`),
    )
  }
  for (const [bytes, topicPartitions] of lowered('bytes')) {
    const excess = await excessBytes(cluster, topicPartitions)
    warnings.push(
      ...warningsOf(`retention.bytes=${bytes}`, topicPartitions, excess, (sum) => `up to ${counted(sum, 'byte')}`),
    )
  }
  for (const [index, key] of compactionDelayKeys.entries()) {
    const sooner = all.filter(
      ({ before, after }) => before.compacts && after.delaysMs[index]! < before.delaysMs[index]!,
    )
    const lossOf = () => (key === 'delete.retention.ms' ? 'any older tombstones' : 'any older, overwritten records')
    for (const [ms, topicPartitions] of Map.groupBy(sooner, ({ after }) => after.delaysMs[index]!)) {
      const counts = await recordsBefore(cluster, topicPartitions, timeBefore(ms))
      warnings.push(...warningsOf(`${key}=${ms}`, topicPartitions, counts, lossOf))
    }
  }
  const compacted = all.filter(({ before, after }) => after.compacts && !before.compacts)
  const counts = await recordsBefore(cluster, compacted, latest)
  return [...warnings, ...warningsOf('Compaction', compacted, counts, () => "all but each key's last record")]
}

function warningsOf(
  cause: string,
  topicPartitions: readonly RetentionChange[],
  amounts: Amounts,
  lossOf: (sum: number) => string,
): string[] {
  const losing = topicPartitions.filter((topicPartition) => (amounts.get(topicPartition) ?? 0) > 0)
  const sum = losing.reduce((total, topicPartition) => total + amounts.get(topicPartition)!, 0)
  const unchecked = topicPartitions.filter((topicPartition) => !amounts.has(topicPartition))
  const warnings = losing.length > 0 ? [`${cause} would delete ${lossOf(sum)} of ${topicsOf(losing)}`] : []
  if (unchecked.length === 0) return warnings
  const reason = `${counted(unchecked.length, 'partition')} could not be checked`
  return [...warnings, `${cause} may delete records of ${topicsOf(unchecked)}: ${reason}`]
}

function topicsOf(topicPartitions: readonly RetentionChange[]): string {
  const where = topicPartitions.some(({ isTiered }) => isTiered) ? ', also in tiered storage' : ''
  return `${someOf([...new Set(topicPartitions.map(({ topic }) => topic))])}${where}`
}

async function recordsBefore(
  cluster: Cluster,
  topicPartitions: readonly RetentionChange[],
  time: bigint,
): Promise<Amounts> {
  const led = topicPartitions.filter(({ leaderId }) => leaderId >= 0)
  const results = await Promise.all([earliest, time, latest].map((at) => tryListOffsets(cluster, led, at, 0)))
  const counts = new Map<RetentionChange, number>()
  for (const topicPartition of led) {
    const [start, kept, end] = results.map((offsets) => offsets.get(partitionName(topicPartition)))
    const until = typeof kept === 'number' && kept >= 0 ? kept : end
    if (typeof start === 'number' && typeof until === 'number') counts.set(topicPartition, until - start)
  }
  return counts
}

/** A segment that is both on the disk and in tiered storage counts twice. */
async function excessBytes(cluster: Cluster, topicPartitions: readonly RetentionChange[]): Promise<Amounts> {
  const excess = new Map<RetentionChange, number>()
  for (const [leaderId, led] of Map.groupBy(topicPartitions, ({ leaderId }) => leaderId)) {
    if (leaderId < 0) continue
    const described = cluster.unlessReplaced(leaderId, 'listed', describeLogDirs(cluster, leaderId, led))
    const directories = await described.catch((error: unknown) => {
      if (error instanceof RookeryError) return []
      throw error
    })
    const replicas = new Map(directories.flatMap(({ replicas }) => replicas).map((each) => [partitionName(each), each]))
    for (const topicPartition of led) {
      const replica = replicas.get(partitionName(topicPartition))
      if (replica !== undefined)
        excess.set(topicPartition, replica.bytes + (replica.tiering?.remoteBytes ?? 0) - topicPartition.after.bytes)
    }
  }
  return excess
}
