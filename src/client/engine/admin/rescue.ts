import {
  counted,
  partitionName,
  RookeryError,
  someOf,
  suggested,
  type TopicPartition,
} from '../../../foundation/base/index.ts'
import { apis, type DescribeClusterResponse } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { latest, tryListOffsets } from '../offsets.ts'
import { groupLags, lagProblemsOf } from './group-lags.ts'
import { listGroups } from './groups.ts'
import { findHanging } from './hanging-transactions.ts'

type Rescue = DescribeClusterResponse['rescues'][number]

/** Both are sentences without their last full stop. Backticks enclose commands. */
interface RescueWarning {
  readonly summary: string
  readonly advice: string
}

/** The search of all partitions and groups is costly, so it ends this long after a rescue. */
const searchPeriodMs = 7 * 24 * 3_600_000
const searchTimeoutMs = 5000

/** The last rescue of the quorum. Null if there was none, or the user may not describe the cluster. */
export async function describeRescue(cluster: Cluster): Promise<Rescue | null> {
  return await cluster.retrying(async () => {
    const connection = await cluster.any()
    if (!connection.serves(apis.DescribeCluster)) return null
    const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: false }
    return (await connection.call(apis.DescribeCluster, request)).rescues[0] ?? null
  })
}

/** Everything that a rescue still waits for or has left behind, for `rookery doctor` and the console. */
export async function findRescueWarnings(cluster: Cluster): Promise<RescueWarning[]> {
  const rescue = await describeRescue(cluster)
  if (rescue === null) return []
  const nowMs = cluster.platform.clock.now()
  const waits = waitsOf(rescue, nowMs)
  if (nowMs > rescue.timestamp + searchPeriodMs) return waits
  const search = (subject: string, find: (cluster: Cluster) => Promise<RescueWarning[]>) =>
    cluster.withTimeout(searchTimeoutMs, find).catch((error: unknown) => {
      if (!(error instanceof RookeryError)) throw error
      return [
        {
          summary: `${subject} could not be checked: ${error.message}`,
          advice: 'Check again when all partitions are in sync',
        },
      ]
    })
  const found = await Promise.all([search('Transactions', hangingWarnings), search('Groups', groupWarnings)])
  return [...waits, ...found.flat()]
}

function waitsOf(
  { awaitedIds, formerVoterIds, retentionResumesTimestamp, epoch }: Rescue,
  nowMs: number,
): RescueWarning[] {
  const warnings = [
    ...awaitedIds.map((id) => ({
      summary: `Node ${id} has not rejoined since the rescue, so no setting causes an unclean election`,
      advice: `Stop it, run \`${suggested`rookery quorum rescue --rejoin ${epoch} --execute`}\` with its settings, and start it. If it is lost, start an empty replacement with its id`,
    })),
    ...formerVoterIds.map((id) => ({
      summary: `Node ${id} has had no vote since the rescue`,
      advice:
        `Start it or its replacement, and the vote returns. If it runs, see its log, or try \`${suggested`rookery quorum add-voter ${id}`}\`. ` +
        `To go on without it, run \`${suggested`rookery quorum remove-voter ${id}`}\``,
    })),
  ]
  if (nowMs >= retentionResumesTimestamp) return warnings
  const summary = `A rescue or a restore has paused retention and compaction until ${new Date(retentionResumesTimestamp).toISOString()}`
  return [...warnings, { summary, advice: 'Check the settings of your topics by then, because older ones may be back' }]
}

async function hangingWarnings(cluster: Cluster): Promise<RescueWarning[]> {
  const topicPartitions = (await cluster.allTopics()).flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leaderId }) => leaderId >= 0).map(({ partition }) => ({ topic, partition })),
  )
  const names = (await findHanging(cluster, topicPartitions, 0)).map(
    (each) =>
      `${each.transactionalId ?? `producer ${each.producerId}`} in ${partitionName(each)} (${each.coordinatorState ?? 'no coordinator state'})`,
  )
  if (names.length === 0) return []
  const advice =
    'Before their producers start, run `rookery transactions abort --hanging --idle 0`. It completes those that their coordinator knows as committed'
  return [{ summary: `${counted(names.length, 'transaction hangs', 'transactions hang')}: ${someOf(names)}`, advice }]
}

async function groupWarnings(cluster: Cluster): Promise<RescueWarning[]> {
  const ahead: (TopicPartition & { readonly groupId: string; readonly offset: number })[] = []
  const lags = await groupLags(
    cluster,
    await listGroups(cluster),
    undefined,
    undefined,
    (groupId, { topic, partition }, offset, end) => {
      if (offset > end) ahead.push({ groupId, topic, partition, offset })
    },
  )
  // With read_committed, those ends stop at an open transaction.
  const topicPartitions = new Map(ahead.map((each) => [partitionName(each), each]))
  const ends = await tryListOffsets(cluster, [...topicPartitions.values()], latest, 0)
  const names = ahead.flatMap(({ groupId, offset, ...topicPartition }) => {
    const end = ends.get(partitionName(topicPartition))
    return typeof end === 'number' && offset > end
      ? `${groupId} in ${partitionName(topicPartition)} (at ${offset}, end ${end})`
      : []
  })
  const unread = lagProblemsOf(lags).map((summary) => ({
    summary,
    advice: 'Check again when all partitions are in sync',
  }))
  if (names.length === 0) return unread
  const advice =
    'When those partitions are in sync, and before producers start, run `rookery groups reset-offsets GROUP --topic TOPIC --partition N --shift-by 0 --execute`'
  return [
    { summary: `Groups are past the end of a log, and would skip new records: ${someOf(names)}`, advice },
    ...unread,
  ]
}
