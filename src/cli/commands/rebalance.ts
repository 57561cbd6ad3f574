import { matchingTopics } from '../../client/engine/index.ts'
import { counted, partitionName, someOf, suggested } from '../../foundation/base/index.ts'
import {
  type ClusterLayout,
  confirmLayout,
  expectAllTopicsVisible,
  type MovePlan,
  planMoves,
  readLayout,
} from '../../operations/rebalance/index.ts'
import { type MoveOptions, obstacleOf, runPlan, showAndRun, UnsafeOperationError } from '../cluster-changes/moves.ts'
import { withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { brokersText, note } from '../terminal/output.ts'

export interface RebalanceOptions extends MoveOptions {
  readonly exclude?: readonly number[]
}

/** Evens out the named topics, or all topics with the internal ones. */
export async function rebalance(patterns: readonly string[], options: RebalanceOptions): Promise<void> {
  const { exclude: excluded = [] } = options
  await withCluster(options, async (cluster) => {
    if (patterns.length === 0) await expectAllTopicsVisible(cluster)
    const layout = await readLayout(cluster, patterns.length === 0 ? null : await matchingTopics(cluster, patterns))
    expectBrokers(layout, excluded)
    expectNoOtherReassignments(layout)
    noteMissingSizes(layout)
    await showAndRun(cluster, planMoves(layout, { excluded }), options)
  })
}

/** Topics can be created on a broker while it is drained, so a drain plans again, at most this often. */
const maxDrainRounds = 3

/** Moves all replicas off the brokers. */
export async function drain(leaving: readonly number[], options: MoveOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    await expectAllTopicsVisible(cluster)
    let layout = await readLayout(cluster, null)
    expectBrokers(layout, leaving)
    noteMissingSizes(layout)
    const plan = planDrain(layout, leaving)
    const filled = plan.brokers.filter(({ before, after }) => before.replicas === 0 && after.replicas > 0)
    if (filled.length > 0) {
      const which = brokersText(filled.map(({ id }) => id))
      note(`rookery: The plan fills the empty ${which}. Name every broker that is to leave, also one that is drained`)
    }
    if (!(await showAndRun(cluster, plan, options))) return
    for (let round = 1; ; round++) {
      await confirmLayout(cluster)
      layout = await readLayout(cluster, null)
      const left = layout.partitions.filter((each) =>
        [...each.original, ...each.replicas].some((id) => leaving.includes(id)),
      )
      if (left.length === 0) break
      const next = planDrain(layout, leaving)
      const isOffline = left.every(({ leaderId }) => leaderId < 0)
      const obstacle = isOffline ? offlineAdvice : obstacleOf(next)
      if (obstacle !== undefined || round === maxDrainRounds) {
        const reason = obstacle ?? 'Run the command again'
        throw new UnsafeOperationError(
          `Still on ${brokersText(leaving)}: ${someOf(left.map(partitionName))}. ${reason}`,
        )
      }
      if (!(await runPlan(cluster, next, options))) return
    }
    note(
      `No replica is left on ${brokersText(leaving)}. Next: \`${suggested`rookery brokers remove ${leaving.join(',')}`}\``,
    )
  })
}

const offlineAdvice = 'These partitions are offline: start a broker that has their records, or delete their topics'

function planDrain(layout: ClusterLayout, leaving: readonly number[]): MovePlan {
  try {
    return planMoves(layout, { leaving })
  } catch (error) {
    if (error instanceof UsageError)
      error.message += '. Add a broker first, or use `rookery topics alter --replication-factor`'
    throw error
  }
}

/** Adds or drops replicas until each partition of the topics has `replicationFactor`. */
export async function changeReplicationFactor(
  topics: readonly string[],
  replicationFactor: number,
  options: MoveOptions,
): Promise<void> {
  await withCluster(options, async (cluster) => {
    const layout = await readLayout(cluster, [...new Set(topics)])
    if (replicationFactor > layout.brokers.length) {
      const brokers = counted(layout.brokers.length, 'broker')
      throw new UsageError(`${brokers} can't have ${replicationFactor} replicas of a partition`)
    }
    expectNoOtherReassignments(layout)
    const plan = planMoves(layout, { replicationFactor })
    const lowered = plan.moves.filter(({ from, to }) => to.length < from.length).length
    if (lowered > 0) note(`rookery: ${counted(lowered, 'partition')} would lose replicas, and survive fewer failures`)
    if (!(await showAndRun(cluster, plan, options))) return
    const unchanged = layout.partitions.filter(
      ({ leaderId, replicas }) => leaderId < 0 && replicas.length !== replicationFactor,
    )
    if (unchanged.length > 0)
      throw new UnsafeOperationError(`Not changed: ${someOf(unchanged.map(partitionName))}. ${offlineAdvice}`)
  })
}

/** A broker that was unregistered by other means may still have replicas. */
function expectBrokers({ brokers, partitions }: ClusterLayout, ids: readonly number[]): void {
  const known = brokers.map(({ id }) => id)
  const unknown = ids.find((id) => !known.includes(id) && !partitions.some(({ replicas }) => replicas.includes(id)))
  if (unknown !== undefined) throw new UsageError(`There is no broker ${unknown}; the brokers are ${known.join(', ')}`)
}

/** A plan takes over the running reassignments of its own topics. It would take the throttle away from the others. */
function expectNoOtherReassignments({ partitions, reassignments }: ClusterLayout): void {
  const topics = new Set(partitions.map(({ topic }) => topic))
  const others = reassignments.filter(({ topic }) => !topics.has(topic)).map(partitionName)
  if (others.length === 0) return
  const advice = 'Wait for them, or use `rookery reassign cancel --all`'
  throw new UnsafeOperationError(`Other partitions are being reassigned: ${someOf(others)}. ${advice}`)
}

function noteMissingSizes({ brokers, sizes }: ClusterLayout): void {
  const silent = brokers.filter(({ id, isDown }) => isDown !== true && !sizes.logDirs.has(id)).map(({ id }) => id)
  if (silent.length > 0) note(`rookery: No sizes from ${brokersText(silent)}, so the plan may leave the bytes uneven`)
}
