import { pause } from '../../../foundation/platform/index.ts'
import { ErrorCode, isStorable, maxStringBytes } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { RequestRefusedError, UnknownBrokerError } from '../errors.ts'
import { alterConfigs, type ConfigChange, type ConfigResource } from './configs.ts'
import { listReassignments, type Placement } from './reassignments.ts'

export const leaderReplicasKey = 'leader.replication.throttled.replicas'
export const followerReplicasKey = 'follower.replication.throttled.replicas'
export const rateKeys: readonly string[] = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']

const roomPollMs = 500
const maxIdlePolls = 4

type ReplicaLists = Readonly<Record<'leaders' | 'followers', readonly string[]>>

/** Targets of a throttle, as in Kafka's tool: the sending replicas, the receiving replicas, and the brokers to limit. */
export interface Throttle {
  /** By topic. */
  readonly topics: ReadonlyMap<string, ReplicaLists>
  readonly brokers: readonly number[]
}

/** The throttle for a move from `before` to `after`. Both list the partitions in the same order. */
export function throttleOf(before: readonly Placement[], after: readonly Placement[]): Throttle {
  const topics = new Map<string, { leaders: string[]; followers: string[] }>()
  const brokers = new Set<number>()
  for (const [i, { topic, partition, replicas }] of after.entries()) {
    const sources = before[i]?.replicas ?? []
    const added = replicas.filter((broker) => !sources.includes(broker))
    if (added.length === 0) continue
    const lists = topics.get(topic) ?? { leaders: [], followers: [] }
    topics.set(topic, lists)
    lists.leaders.push(...sources.map((broker) => `${partition}:${broker}`))
    lists.followers.push(...added.map((broker) => `${partition}:${broker}`))
    for (const broker of [...sources, ...added]) brokers.add(broker)
  }
  return { topics, brokers: [...brokers].sort((a, b) => a - b) }
}

/** False if a list of the throttle is too long for a setting. */
export function fitsSettings({ topics }: Throttle): boolean {
  return [...topics.values()].every(
    ({ leaders, followers }) => isStorable(leaders.join()) && isStorable(followers.join()),
  )
}

/**
 * Calls `move` for each range of the plan, with that range throttled. Most plans are one range. A topic's lists hold only some
 * thousand replicas, and other plans may use a part of them. Throws `RequestRefusedError`.
 */
export async function moveThrottled(
  cluster: Cluster,
  {
    before,
    after,
    bytesPerSecond,
  }: { before: readonly Placement[]; after: readonly Placement[]; bytesPerSecond: number },
  move: (start: number, end: number) => Promise<void>,
): Promise<void> {
  let start = 0
  do {
    const { throttle, count } = await listFirstMoves(cluster, before.slice(start), after.slice(start))
    try {
      await alterRates(cluster, throttle.brokers, () => String(bytesPerSecond))
      await move(start, start + count)
    } finally {
      // In this order, because a rate without lists counts as the operator's.
      await alterRates(cluster, throttle.brokers, () => null).finally(() =>
        alterLists(cluster, throttle.topics, 'subtract'),
      )
    }
    start += count
  } while (start < after.length)
}

/** Adds as many moves to the lists as fit. While none fits, it waits for the reassignments that run. */
async function listFirstMoves(cluster: Cluster, before: readonly Placement[], after: readonly Placement[]) {
  // Another plan frees its part of the lists a moment after its last move.
  let idlePolls = 0
  for (let count = after.length; ; count = Math.ceil(count / 2)) {
    const throttle = throttleOf(before, after.slice(0, count))
    if (count > 1 && !fitsSettings(throttle)) continue
    const appended = []
    try {
      for (const lists of throttle.topics) {
        await alterLists(cluster, [lists], 'append')
        appended.push(lists)
      }
      return { throttle, count }
    } catch (error) {
      await alterLists(cluster, appended, 'subtract')
      if (!isListFull(error)) throw error
      if (count > 1) continue
      idlePolls = (await listReassignments(cluster)).length === 0 ? idlePolls + 1 : 0
      if (idlePolls > maxIdlePolls) {
        const remedy = 'remove old entries with `rookery reassign cancel --all --remove-throttle`'
        throw new RequestRefusedError(
          `Throttle of topic ${after[0]!.topic}`,
          ErrorCode.INVALID_CONFIG,
          `Its list of replicas is full: ${remedy}`,
        )
      }
      await pause(cluster.platform.timers, roomPollMs)
    }
  }
}

function isListFull(error: unknown): boolean {
  return (
    error instanceof RequestRefusedError &&
    error.errorCode === ErrorCode.INVALID_CONFIG &&
    error.message.includes(`${maxStringBytes}`)
  )
}

async function alterLists(
  cluster: Cluster,
  topics: Iterable<readonly [string, ReplicaLists]>,
  operation: 'append' | 'subtract',
): Promise<void> {
  for (const [topic, { leaders, followers }] of topics) {
    await alter(cluster, { kind: 'topic', name: topic }, [
      { operation, key: leaderReplicasKey, value: leaders.join() },
      { operation, key: followerReplicasKey, value: followers.join() },
    ])
  }
}

/** Sets both rates of each broker, or deletes those for which `rateOf` is null. A broker that is down is skipped. */
export async function alterRates(
  cluster: Cluster,
  brokers: readonly number[],
  rateOf: (broker: number, key: string) => string | null,
): Promise<void> {
  const alterOne = async (broker: number) => {
    const changes = rateKeys.map((key): ConfigChange => {
      const value = rateOf(broker, key)
      return { operation: value === null ? 'delete' : 'set', key, value }
    })
    try {
      await cluster.retrying(() => alter(cluster, { kind: 'broker', name: String(broker) }, changes))
    } catch (error) {
      if (!(error instanceof UnknownBrokerError)) throw error
    }
  }
  await Promise.all(brokers.map(alterOne))
}

async function alter(cluster: Cluster, resource: ConfigResource, changes: readonly ConfigChange[]): Promise<void> {
  const refused = await alterConfigs(cluster, resource, changes, false)
  if (refused !== undefined) throw refused
}
