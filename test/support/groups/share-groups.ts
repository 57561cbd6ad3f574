import type { ClientSecurity, KafkaClient } from '../../../src/foundation/network/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  type MessageInput,
  type MessageType,
} from '../../../src/foundation/protocol/index.ts'
import { connect } from '../clients/kafka-connection.ts'
import { until } from '../condition.ts'

/** Sends requests about one share group to its coordinator, which it looks up for each of them. */
export class ShareGroupAdmin implements AsyncDisposable {
  /** The coordinator that got the last request. */
  coordinatorId = -1
  readonly #addresses: readonly string[]
  readonly #groupId: string
  readonly #security: ClientSecurity | undefined
  readonly #clients = new Map<string, KafkaClient>()

  constructor(bootstrapServers: string, groupId: string, security?: ClientSecurity) {
    this.#addresses = bootstrapServers.split(',')
    this.#groupId = groupId
    this.#security = security
  }

  async ask<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response>> {
    let coordinator: KafkaClient | undefined
    await until(async () => {
      for (const address of this.#addresses) coordinator ??= await this.#find(address).catch(() => undefined)
      return coordinator !== undefined
    }, 'the group has a coordinator')
    return await coordinator!.request(api, version, body)
  }

  heartbeat(memberId: string, memberEpoch: number, subscribedTopicNames: string[] | null = null) {
    return this.ask(apis.ShareGroupHeartbeat, 1, {
      groupId: this.#groupId,
      memberId,
      memberEpoch,
      subscribedTopicNames,
    })
  }

  /** Resolves when the member has partitions. */
  async join(memberId: string, topic: string) {
    let response!: Awaited<ReturnType<typeof this.heartbeat>>
    await until(async () => {
      response = await this.heartbeat(memberId, 0, [topic])
      return Boolean(response.assignment?.topicPartitions.length)
    }, `${memberId} has partitions`)
    return { ...response, assignment: response.assignment!.topicPartitions }
  }

  /** `startOffsets` is by partition. */
  reset(topicName: string, startOffsets: readonly number[]) {
    const partitions = startOffsets.map((startOffset, partitionIndex) => ({ partitionIndex, startOffset }))
    return this.ask(apis.AlterShareGroupOffsets, 0, { groupId: this.#groupId, topics: [{ topicName, partitions }] })
  }

  /** One line for each partition. */
  async offsets(): Promise<string[]> {
    const { groups } = await this.ask(apis.DescribeShareGroupOffsets, 1, {
      groups: [{ groupId: this.#groupId, topics: null }],
    })
    return groups[0]!.topics.flatMap(({ topicName, partitions }) =>
      partitions.map((each) => `${topicName}-${each.partitionIndex} start ${each.startOffset} lag ${each.lag}`),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients.values()) client.close()
  }

  async #find(address: string): Promise<KafkaClient | undefined> {
    const found = await (await this.#open(address)).request(apis.FindCoordinator, 3, { key: this.#groupId })
    if (found.errorCode !== 0) return undefined
    this.coordinatorId = found.nodeId
    return await this.#open(`${found.host}:${found.port}`)
  }

  async #open(address: string): Promise<KafkaClient> {
    if (this.#clients.get(address)?.isOpen !== true)
      this.#clients.set(address, await connect(address, 30_000, this.#security))
    return this.#clients.get(address)!
  }
}
