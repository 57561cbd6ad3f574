import { KafkaClient } from '../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  ErrorCode,
  type MessageInput,
  type MessageType,
} from '../../src/foundation/protocol/index.ts'
import type { NodePorts } from '../../test/support/processes/cluster-processes.ts'
import { until } from './waiting.ts'

export const nodeIds: readonly number[] = [1, 2, 3]

const platform = createRealPlatform()
const requestTimeoutMs = 30_000
/** For 10,000 partitions of a peer whose node has to look through all its logs first. */
const inSyncTimeoutMs = 300_000

/** What one node says of a partition. */
export interface PartitionSeen {
  /** -1: none. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly isr: readonly number[]
}

/**
 * Requests to single nodes, with versions that any broker of the last years serves. A connection is kept for each node until
 * something goes wrong with it.
 */
export class ClusterClient {
  readonly #ports: readonly NodePorts[]
  readonly #timeoutMs: number
  readonly #connections = new Map<number, Promise<KafkaClient>>()

  constructor(ports: readonly NodePorts[], timeoutMs = requestTimeoutMs) {
    this.#ports = ports
    this.#timeoutMs = timeoutMs
  }

  /** Rejects after `timeoutMs`, and what else is under way to that node with it. */
  async request<Request extends ApiMessage, Response extends ApiMessage>(
    id: number,
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response>> {
    const connecting = this.#connections.get(id) ?? this.#connect(id)
    try {
      return await (await connecting).request(api, version, body)
    } catch (error) {
      this.drop(id, connecting)
      throw error
    }
  }

  drop(id: number, connecting = this.#connections.get(id)): void {
    if (this.#connections.get(id) === connecting) this.#connections.delete(id)
    connecting?.then(
      (connection) => connection.close(),
      () => undefined,
    )
  }

  close(): void {
    for (const id of [...this.#connections.keys()]) this.drop(id)
  }

  /** -1: the node knows of none, or can't say. */
  async controller(id: number): Promise<number> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const answer = await this.request(id, apis.DescribeQuorum, 0, { topics })
    const partition = answer.topics[0]?.partitions[0]
    return answer.errorCode === ErrorCode.NONE && partition?.errorCode === ErrorCode.NONE ? partition.leaderId : -1
  }

  /** Asks all nodes until one of them knows. */
  async whichController(): Promise<number> {
    let found = -1
    await until(async () => {
      const answers = await Promise.all(nodeIds.map((id) => this.controller(id).catch(() => -1)))
      found = Math.max(...answers)
      return found > 0
    }, 'a controller')
    return found
  }

  /** Empty while the node doesn't know the topic. In the order of the partitions. */
  async partitions(id: number, topic: string): Promise<PartitionSeen[]> {
    const body = { topics: [{ name: topic }], allowAutoTopicCreation: false }
    const { topics } = await this.request(id, apis.Metadata, 8, body)
    const [found] = topics
    if (found === undefined || found.errorCode !== ErrorCode.NONE) return []
    return [...found.partitions]
      .sort((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId, leaderEpoch, isrNodes }) => ({ leader: leaderId, leaderEpoch, isr: isrNodes }))
  }

  /** `replicas`: of each partition, the preferred leader first. */
  async createTopic(
    name: string,
    replicas: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    }
    const controller = await this.whichController()
    const body = { topics: [topic], timeoutMs: requestTimeoutMs }
    const { topics } = await this.request(controller, apis.CreateTopics, 5, body)
    const [created] = topics
    if (created?.errorCode !== ErrorCode.NONE) {
      throw new Error(`Topic ${name} was not created: error ${created?.errorCode} ${created?.errorMessage ?? ''}`)
    }
  }

  /** Waits until all nodes know every partition with a leader, `leader` where that is given, and three replicas in sync. */
  async untilInSync(topic: string, count: number, leader?: number): Promise<void> {
    const isRight = (seen: PartitionSeen) =>
      (leader === undefined ? seen.leader > 0 : seen.leader === leader) && seen.isr.length === nodeIds.length
    await until(
      async () => {
        for (const id of nodeIds) {
          const seen = await this.partitions(id, topic)
          if (seen.length !== count || !seen.every(isRight)) return false
        }
        return true
      },
      `${topic} in sync`,
      inSyncTimeoutMs,
      count > 100 ? 250 : 20,
    )
  }

  /** Each partition's first replica leads it again, if it is in sync; resolves before all nodes know it. */
  async electPreferred(topic: string, count: number): Promise<void> {
    const partitions = Array.from({ length: count }, (_, partition) => partition)
    const body = { electionType: 0, topicPartitions: [{ topic, partitions }], timeoutMs: requestTimeoutMs }
    const answer = await this.request(await this.whichController(), apis.ElectLeaders, 2, body)
    const codes = [answer.errorCode, ...answer.replicaElectionResults.flatMap(codesOf)]
    const wrong = codes.find((code) => code !== ErrorCode.NONE && code !== ErrorCode.ELECTION_NOT_NEEDED)
    if (wrong !== undefined) throw new Error(`Leaders of ${topic} were not elected: error ${wrong}`)
  }

  #connect(id: number): Promise<KafkaClient> {
    const connecting = KafkaClient.connect({
      platform,
      host: this.#ports[id - 1]!.host ?? '127.0.0.1',
      port: this.#ports[id - 1]!.client,
      clientId: 'bench',
      timeoutMs: this.#timeoutMs,
    })
    connecting.catch(() => undefined)
    this.#connections.set(id, connecting)
    return connecting
  }
}

function codesOf({
  partitionResult,
}: {
  readonly partitionResult: readonly { readonly errorCode: number }[]
}): number[] {
  return partitionResult.map(({ errorCode }) => errorCode)
}
