import {
  alterReassignments,
  type Cluster,
  electLeaders,
  findWaits,
  listReassignments,
  matchingTopics,
  offlinePartitions,
  type PartitionOutcome,
  type Placement,
} from '../../client/engine/index.ts'
import { counted, partitionName, someOf, type TopicPartition } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import { previewsOf, previewText } from '../cluster-changes/election-preview.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { confirmed, note, show } from '../terminal/output.ts'
import { showPartitionOutcomes } from '../terminal/partition-outcomes.ts'

export interface ElectOptions extends ClusterCommandOptions {
  /** All when left out. */
  readonly partition?: readonly number[]
  readonly unclean?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

/**
 * Elects the preferred replica as leader, for all topics or some. With `unclean`, elects any live replica of a partition
 * without a leader.
 */
export async function elect(patterns: readonly string[], options: ElectOptions): Promise<void> {
  const { unclean = false, yes = false, dryRun = false, partition: only } = options
  if (dryRun && !unclean) throw new UsageError('--dry-run needs --unclean: a preferred election gives up no records')
  await withCluster(options, async (cluster) => {
    const named: TopicPartition[] = []
    for (const topic of await matchingTopics(cluster, patterns)) {
      const { partitions } = await cluster.topic(topic)
      const wanted = only ?? partitions.map(({ partition }) => partition)
      for (const partition of wanted) named.push({ topic, partition })
    }
    if (unclean && (dryRun || !yes)) {
      const topics = new Set(named.map(({ topic }) => topic))
      const isNamed = (topic: string, partition: number) =>
        patterns.length === 0 || (topics.has(topic) && (only?.includes(partition) ?? true))
      const offline = await offlinePartitions(cluster, isNamed)
      const previews = previewsOf(
        offline,
        (await findWaits(cluster)).flatMap(({ partitions }) => partitions),
      )
      if (dryRun) return await show(options, previews, () => previewText(previews))
      if (previews.length > 0) note(previewText(previews))
      const which = offline.length === 0 ? '' : ` of ${someOf(offline)}`
      if (
        !(await confirmed(
          `Elect out-of-sync replicas as leaders${which}? Acknowledged records that they lack will be lost.`,
        ))
      )
        return
    }
    const all = await electLeaders(cluster, unclean ? 'unclean' : 'preferred', patterns.length === 0 ? null : named)
    // If only topics are named, a partition that needs no election is not an error.
    const isDone = (errorCode: number | undefined) => errorCode === ErrorCode.ELECTION_NOT_NEEDED && only === undefined
    const outcomes = all.filter(({ error }) => !isDone(error?.errorCode))
    await showPartitionOutcomes(options, outcomes, (name) => `Partition ${name}: leader elected`)
    if (outcomes.length === 0) note('No election was needed')
  })
}

export interface DemoteOptions extends ClusterCommandOptions {
  readonly execute?: boolean
}

/** Makes the broker the last replica of its partitions first. Otherwise the controller would soon move the leaders back. */
export async function demote(brokerId: number, options: DemoteOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const { moves, staying } = await planDemotion(cluster, brokerId)
    if (staying.length > 0)
      note(`Not moved, because of a reassignment or because no follower is in sync: ${someOf(staying)}`)
    if (options.execute !== true || moves.length === 0) {
      await show(options, moves, () => `${counted(moves.length, 'leader')} can move off broker ${brokerId}\n`)
      if (moves.length > 0) note('Nothing was changed. Add --execute to move them')
      return
    }
    const outcomes: PartitionOutcome[] = []
    for (let first = 0; first < moves.length; first += movesPerRequest) {
      const reordered = await alterReassignments(cluster, moves.slice(first, first + movesPerRequest), {
        keepsReplicaCount: true,
      })
      outcomes.push(...reordered.filter(({ error }) => error !== undefined))
      for (const each of await electLeaders(
        cluster,
        'preferred',
        reordered.filter(({ error }) => error === undefined),
      )) {
        outcomes.push(each.error?.errorCode === ErrorCode.ELECTION_NOT_NEEDED ? { ...each, error: undefined } : each)
      }
    }
    await showPartitionOutcomes(options, outcomes, (name) => `Partition ${name}: leader moved`)
    note('`rookery rebalance` evens out the leaders again')
  })
}

const movesPerRequest = 1000

/** Covers the partitions that the broker leads or is preferred for. Their in-sync followers take turns. */
async function planDemotion(cluster: Cluster, brokerId: number): Promise<{ moves: Placement[]; staying: string[] }> {
  const reassigned = new Set((await listReassignments(cluster)).map((each) => partitionName(each)))
  const held = (await cluster.allTopics()).flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ replicas }) => replicas.includes(brokerId)).map((each) => ({ topic, ...each })),
  )
  if (held.length === 0)
    throw new UsageError(`Broker ${brokerId} has no replicas. \`rookery brokers list\` shows the brokers`)
  const moves: Placement[] = []
  const staying: string[] = []
  for (const { topic, partition, leaderId: leader, replicas, isr } of held) {
    if (leader !== brokerId && replicas[0] !== brokerId) continue
    const others = replicas.filter((id) => id !== brokerId)
    const inSync = others.filter((id) => isr.includes(id)).sort((left, right) => left - right)
    const next = inSync.find((id) => id === leader) ?? inSync[moves.length % inSync.length]
    const name = partitionName(topic, partition)
    if (next === undefined || reassigned.has(name)) staying.push(name)
    else moves.push({ topic, partition, replicas: [next, ...others.filter((id) => id !== next), brokerId] })
  }
  return { moves, staying }
}
