import type { Cluster } from '../../client/engine/index.ts'
import {
  alterRates,
  alterTopicSettings,
  describeConfigs,
  describeTopicSettings,
  expectNoError,
  fitsSettings,
  followerReplicasKey,
  isPermissionFault,
  leaderReplicasKey,
  listReassignments,
  rateKeys,
  type TopicResult,
  throttleOf,
  topicsPerRequest,
  UnknownBrokerError,
} from '../../client/engine/index.ts'
import { chunksOf, UsageError } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
import type { Move } from './move-plan.ts'

const listKeys = [leaderReplicasKey, followerReplicasKey]

type ReplicaChange = Pick<Move, 'topic' | 'partition' | 'from' | 'to'>

/** Values by key, by topic or broker. */
type Settings<Name> = Map<Name, Map<string, string>>

/**
 * The replication throttle of a plan that runs in batches. All its state is in the cluster, so that a later run, from any
 * machine, takes over from one that was interrupted or killed.
 *
 * Lists of single replicas belong to reassignments, as they do for Kafka's tool. They are written before the rates and removed
 * after them. So a broker's rate is left from an earlier run if there are such lists, and else is the operator's, which is put
 * back at the end. A list of `*` and the rates of all brokers are never changed.
 */
export class BatchThrottle {
  readonly #cluster: Cluster
  /** The lists of single replicas, as last read or written. */
  #lists: Settings<string> = new Map()
  /** `topic key` for each list that is `*`. */
  readonly #wildcards = new Set<string>()
  readonly #operatorRates: Settings<number> = new Map()
  readonly #limitedBrokers = new Set<number>()

  /** Reads the present throttle. Settings that this user may not read count as unset. */
  static async read(cluster: Cluster): Promise<BatchThrottle> {
    const throttle = new BatchThrottle(cluster)
    await throttle.#readLists()
    await throttle.#readRates()
    return throttle
  }

  private constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Throttles the copies of `moves`, and no other replicas. Throws `RequestRefusedError`. */
  async apply(moves: readonly ReplicaChange[], bytesPerSecond: number): Promise<void> {
    const { topics, brokers } = throttleOfMoves(moves)
    if (topics.size === 0) return await this.remove()
    if (!fitsSettings({ topics, brokers })) {
      throw new UsageError(
        `${moves.length} partitions are moving already, which is too many to throttle: wait for them, or add --no-throttle`,
      )
    }
    const lists: Settings<string> = new Map()
    for (const [topic, { leaders, followers }] of topics) {
      const values = new Map([
        [leaderReplicasKey, leaders.join()],
        [followerReplicasKey, followers.join()],
      ])
      for (const key of listKeys) if (this.#wildcards.has(`${topic} ${key}`)) values.delete(key)
      lists.set(topic, values)
    }
    await this.#writeLists(lists)
    for (const id of brokers) this.#limitedBrokers.add(id)
    await alterRates(this.#cluster, brokers, () => String(bytesPerSecond))
  }

  /** Throws `RequestRefusedError`. */
  async remove(): Promise<void> {
    await alterRates(
      this.#cluster,
      [...this.#limitedBrokers],
      (id, key) => this.#operatorRates.get(id)?.get(key) ?? null,
    )
    this.#limitedBrokers.clear()
    await this.#writeLists(new Map())
  }

  /** A running reassignment keeps its throttle. */
  async removeIfIdle(): Promise<void> {
    const running = await this.#cluster.retrying(() => listReassignments(this.#cluster))
    if (running.length === 0) await this.remove()
  }

  async #readLists(): Promise<void> {
    const cluster = this.#cluster
    const names = (await cluster.retrying(() => cluster.allTopics())).map(({ name }) => name)
    for (const { topic, own } of await cluster.retrying(() => describeTopicSettings(cluster, names, listKeys))) {
      for (const [key, value] of own) {
        if (value.trim() === '*') this.#wildcards.add(`${topic} ${key}`)
        else if (value !== '') this.#lists.set(topic, (this.#lists.get(topic) ?? new Map()).set(key, value))
      }
    }
  }

  async #readRates(): Promise<void> {
    const cluster = this.#cluster
    const read = async (id: number) => {
      const entries = await cluster
        .retrying(() => describeConfigs(cluster, { kind: 'broker', name: String(id) }))
        .catch((error: unknown) => {
          if (isPermissionFault(error) || error instanceof UnknownBrokerError) return []
          throw error
        })
      const own = entries.filter(({ key, source }) => source === 'broker' && rateKeys.includes(key))
      if (own.length === 0) return
      if (this.#lists.size > 0) this.#limitedBrokers.add(id)
      else this.#operatorRates.set(id, new Map(own.map(({ key, value }) => [key, value ?? ''])))
    }
    await Promise.all([...cluster.addresses.keys()].map(read))
  }

  /** Replaces all lists of single replicas. */
  async #writeLists(lists: Settings<string>): Promise<void> {
    const changes = new Map<string, Map<string, string | null>>()
    for (const [topic, values] of [...this.#lists, ...lists]) {
      for (const key of values.keys()) {
        changes.set(topic, (changes.get(topic) ?? new Map()).set(key, lists.get(topic)?.get(key) ?? null))
      }
    }
    const check = ({ topic, errorCode, errorMessage }: TopicResult): void => {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return // deleted meanwhile
      expectNoError(`Throttle of topic ${topic}`, errorCode, errorMessage)
    }
    for (const some of chunksOf([...changes], topicsPerRequest))
      await alterTopicSettings(this.#cluster, new Map(some), check)
    this.#lists = lists
  }
}

/** Splits a batch whose replicas are too many for the lists of a throttle. */
export function splitForThrottle(moves: readonly Move[]): (readonly Move[])[] {
  if (moves.length === 1 || fitsSettings(throttleOfMoves(moves))) return [moves]
  return chunksOf(moves, Math.ceil(moves.length / 2)).flatMap(splitForThrottle)
}

function throttleOfMoves(moves: readonly ReplicaChange[]) {
  return throttleOf(
    moves.map((move) => ({ ...move, replicas: move.from })),
    moves.map((move) => ({ ...move, replicas: move.to })),
  )
}
