import type { Cluster } from '../cluster.ts'
import { UnknownBrokerError } from '../errors.ts'
import { alterConfigs, type ConfigChange, type ConfigResource } from './configs.ts'
import type { Placement } from './reassignments.ts'

export const leaderReplicasKey = 'leader.replication.throttled.replicas'
export const followerReplicasKey = 'follower.replication.throttled.replicas'
export const rateKeys: readonly string[] = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']

/** Targets of a throttle, as in Kafka's tool: the sending replicas, the receiving replicas, and the brokers to limit. */
export interface Throttle {
  /** By topic. */
  readonly topics: ReadonlyMap<string, { readonly leaders: readonly string[]; readonly followers: readonly string[] }>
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

/** Throws `RequestRefusedError`. */
export async function setThrottle(cluster: Cluster, throttle: Throttle, bytesPerSecond: number): Promise<void> {
  await alterRates(cluster, throttle.brokers, () => String(bytesPerSecond))
  for (const [topic, { leaders, followers }] of throttle.topics) {
    await alter(cluster, { kind: 'topic', name: topic }, [
      { operation: 'append', key: leaderReplicasKey, value: leaders.join() },
      { operation: 'append', key: followerReplicasKey, value: followers.join() },
    ])
  }
}

/** Takes back what `setThrottle` set. Throws `RequestRefusedError`. */
export async function removeThrottle(cluster: Cluster, throttle: Throttle): Promise<void> {
  for (const [topic, { leaders, followers }] of throttle.topics) {
    await alter(cluster, { kind: 'topic', name: topic }, [
      { operation: 'subtract', key: leaderReplicasKey, value: leaders.join() },
      { operation: 'subtract', key: followerReplicasKey, value: followers.join() },
    ])
  }
  await alterRates(cluster, throttle.brokers, () => null)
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
