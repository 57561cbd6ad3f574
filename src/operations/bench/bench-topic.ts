import { type Cluster, createTopics, deleteTopics, RequestRefusedError } from '../../client/engine/index.ts'
import { messageOf, suggested } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import { BenchError, type BenchSettings, type LeaderChange } from './result.ts'

export const benchTopicPrefix = 'rookery-bench-'

/** True for a name that `BenchTopic` could have chosen. */
export function isBenchTopic(name: string): boolean {
  return name.startsWith(benchTopicPrefix) && /^[0-9a-f]{12}$/.test(name.slice(benchTopicPrefix.length))
}

/** The records of a run that was killed expire. */
const retention = { 'retention.ms': String(10 * 60_000) }

/** Deleted records free their space soon, and a record of any size fits, also if compression enlarges it. */
function configsFor({ recordBytes }: BenchSettings): Record<string, string> {
  return {
    ...retention,
    'cleanup.policy': 'delete',
    'segment.bytes': String(128 * 2 ** 20),
    'file.delete.delay.ms': '1000',
    'max.message.bytes': String(Math.max(2 ** 20, Math.ceil(recordBytes * 1.25))),
  }
}

function isRefusal(error: unknown, ...codes: number[]): boolean {
  return error instanceof RequestRefusedError && codes.includes(error.errorCode)
}

/** The topic of one run. */
export class BenchTopic {
  readonly name: string
  readonly #cluster: Cluster
  #mayExist = false
  #leaderIds: readonly number[] = []

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.name = `${benchTopicPrefix}${cluster.platform.random.bytes(6).toString('hex')}`
  }

  /** Resolves when every broker knows the topic. */
  async create(settings: BenchSettings): Promise<void> {
    const { name } = this
    const { partitions, replicationFactor } = settings
    const cluster = this.#cluster
    const tryWith = async (configs: Record<string, string>) =>
      (await createTopics(cluster, [{ name, partitions, replicationFactor, configs }]))[0]?.error
    this.#mayExist = true
    let error = await tryWith(configsFor(settings))
    // Hosted clusters allow only a few settings.
    if (isRefusal(error, ErrorCode.POLICY_VIOLATION, ErrorCode.INVALID_CONFIG)) error = await tryWith(retention)
    if (error !== undefined) {
      this.#mayExist = isRefusal(error, ErrorCode.REQUEST_TIMED_OUT)
      throw error
    }
    await cluster.retrying(async () => {
      for (const broker of await cluster.brokers()) {
        const { topics } = await broker.call(apis.Metadata, { topics: [{ name }], allowAutoTopicCreation: false })
        if (topics[0]?.errorCode === ErrorCode.NONE) continue
        throw new RequestRefusedError(`Topic ${name}`, ErrorCode.LEADER_NOT_AVAILABLE)
      }
    })
  }

  /** The brokers that have lost partitions since the previous call. */
  async findLeaderChanges(): Promise<Omit<LeaderChange, 'atMs'>[]> {
    await this.#cluster.refresh([this.name])
    const leaderIds = this.#cluster.cachedTopic(this.name)?.partitions.map(({ leaderId }) => leaderId)
    if (leaderIds === undefined) return []
    const former = this.#leaderIds.filter((id, partition) => id >= 0 && id !== leaderIds[partition])
    this.#leaderIds = leaderIds
    return [...Map.groupBy(former, (id) => id)].map(([broker, { length }]) => ({ broker, partitions: length }))
  }

  /** Throws `BenchError` if the topic stays. */
  async delete(): Promise<void> {
    if (!this.#mayExist) return
    try {
      await this.#cluster.retrying(async () => {
        const error = (await deleteTopics(this.#cluster, [this.name]))[0]?.error
        if (error !== undefined && !isRefusal(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
      })
    } catch (error) {
      throw new BenchError(
        `The topic is left: run \`${suggested`rookery topics delete ${this.name}`}\`. ${messageOf(error)}`,
      )
    }
  }
}
