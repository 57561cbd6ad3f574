/** Scripts of single requests to chosen nodes, for nodes that are cut off or late. Each topic has one partition. */
import { expect } from 'vitest'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { pause } from '../../../../src/foundation/platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  BatchView,
  buildBatch,
  errorName,
  type MessageInput,
  readRecords,
} from '../../../../src/foundation/protocol/index.ts'
import { HandRunCluster, type HandRunOptions } from '../../simulator/cluster/hand-run-cluster.ts'

export const offsets = '__consumer_offsets'
export const transactions = '__transaction_state'
const limit = { timeoutMs: 20_000 }
const small = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].map(
  (name) => `${name}.num.partitions=1`,
)

export async function onStage(options: HandRunOptions, script: (stage: Stage) => Promise<void>): Promise<void> {
  const settings = [
    'min.insync.replicas=2',
    'group.initial.rebalance.delay.ms=0',
    ...small,
    ...(options.settings ?? []),
  ]
  const cluster = await HandRunCluster.start({ ...options, settings })
  await cluster.simulation.run(script(new Stage(cluster)), { maxVirtualMs: 900_000 })
}

interface Sending {
  readonly at?: number | KafkaClient
  readonly producer?: Awaited<ReturnType<Stage['newProducer']>>
  readonly baseSequence?: number
  readonly timestamp?: number
  readonly timeoutMs?: number
  readonly version?: number
}

export class Stage {
  readonly cluster: HandRunCluster

  constructor(cluster: HandRunCluster) {
    this.cluster = cluster
  }

  get platform() {
    return this.cluster.simulation.host('client').platform
  }

  get network() {
    return this.cluster.simulation.network
  }

  /** The running broker with the newest metadata. */
  get newestId(): number {
    const indexOf = (id: number) => this.cluster.partsOf(id)?.coordination.image.index ?? -1
    return this.cluster.ids.toSorted((a, b) => indexOf(b) - indexOf(a))[0]!
  }

  parts = (id = this.newestId) => this.cluster.partsOf(id)!
  topic = (name: string) => this.parts().coordination.image.topics.byName(name)
  state = (topic: string) => this.topic(topic)!.partitions[0]!
  log = (id: number, topic: string) => this.parts(id).logs.get(topic, 0)!
  wait = (ms: number) => pause(this.platform.timers, ms)
  inSync = (topic: string, count = 3) => this.until(() => this.topic(topic)?.partitions[0]?.isr.length === count)

  async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    for (let waitedMs = 0; !(await condition()); waitedMs += 20) {
      if (waitedMs > 60_000) throw new Error(`Never true: ${condition}`)
      await this.wait(20)
    }
  }

  /** Clients still reach the node. */
  cutOff(id: number, from = this.cluster.ids.filter((other) => other !== id)): void {
    this.network.partition(
      [`n${id}`],
      from.map((other) => `n${other}`),
    )
  }

  async start(ids: number[], settings: string[] = []): Promise<void> {
    this.cluster.launch(ids, settings)
    await this.until(() => ids.every((id) => this.cluster.node(id)))
  }

  connect(id: number, clientId = 'app'): Promise<KafkaClient> {
    return KafkaClient.connect({ platform: this.platform, host: `n${id}`, port: 9092, clientId, timeoutMs: 60_000 })
  }

  async ask<Request extends ApiMessage, Response extends ApiMessage>(
    at: number | KafkaClient,
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ) {
    if (typeof at !== 'number') return await at.request(api, version, body)
    const client = await this.connect(at)
    return await client.request(api, version, body).finally(() => client.close())
  }

  async create(
    name: string,
    replicas: number[],
    configs: Record<string, string> = {},
    { at = this.newestId, waitMs = 500 } = {},
  ) {
    const assignments = new Map([[0, replicas as BrokerId[]]])
    const topic = {
      name,
      partitionCount: -1,
      replicationFactor: -1,
      assignments,
      configs: new Map(Object.entries(configs)),
    }
    expect(await this.parts(at).coordination.admin.createTopics([topic], limit)).toMatchObject([{ ok: true }])
    await this.wait(waitMs)
  }

  async delete(name: string): Promise<void> {
    expect(await this.parts().coordination.admin.deleteTopics([{ name }], limit)).toMatchObject([{ ok: true }])
  }

  async configure(resourceName: string, key: string, value: string, at = this.newestId): Promise<void> {
    const request = { resourceType: 'topic', resourceName, changes: new Map([[key, value]]) } as const
    expect(await this.parts(at).coordination.admin.alterConfigs([request], limit)).toMatchObject([{ ok: true }])
  }

  async reassign(name: string, replicas: number[], at = this.newestId): Promise<void> {
    await this.ask(at, apis.AlterPartitionReassignments, 0, {
      ...limit,
      topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }],
    })
  }

  async elect(topic: string, id: number, at = this.newestId): Promise<void> {
    await this.reassign(topic, [...new Set([id, ...this.state(topic).replicas])], at)
    await this.ask(at, apis.ElectLeaders, 2, { electionType: 0, topicPartitions: [{ topic, partitions: [0] }] })
    await this.until(() => this.state(topic).leader === id)
    await this.wait(500)
  }

  async placeCoordinator(topic: string, id: number): Promise<void> {
    await this.ask(id, apis.FindCoordinator, 2, { key: 'any', keyType: topic === offsets ? 0 : 1 })
    await this.inSync(topic)
    await this.elect(topic, id)
  }

  async newProducer(transactionalId: string | null = null) {
    const at = transactionalId === null ? this.newestId : this.state(transactions).leader
    const { errorCode, producerId, producerEpoch } = await this.ask(at, apis.InitProducerId, 4, {
      transactionalId,
      transactionTimeoutMs: 60_000,
    })
    expect(errorCode).toBe(0)
    return { transactionalId, producerId, producerEpoch }
  }

  /** One batch, with a record for each word. Its first letter is the key. Resolves with the error's name. */
  async produce(name: string, words: string, sending: Sending = {}): Promise<string> {
    const {
      at = this.state(name).leader,
      producer,
      baseSequence = 0,
      timestamp = this.platform.clock.now(),
      timeoutMs = 5000,
      version = 9,
    } = sending
    const transactionalId = producer?.transactionalId ?? null
    const stamps = producer && { ...producer, baseSequence, transactional: transactionalId !== null }
    const records = buildBatch({
      records: words.split(' ').map((word) => ({ key: Buffer.from(word[0]!), value: Buffer.from(word), timestamp })),
      ...(stamps as object),
    })
    const topicData = [{ name, topicId: this.topic(name)!.topicId, partitionData: [{ index: 0, records }] }]
    const { responses } = await this.ask(at, apis.Produce, version, { transactionalId, acks: -1, timeoutMs, topicData })
    return errorName(responses[0]!.partitionResponses[0]!.errorCode)
  }

  async write(...input: Parameters<Stage['produce']>): Promise<void> {
    expect(await this.produce(...input)).toBe('NONE')
  }

  /** The words in one replica's log. */
  async stored(id: number, topic: string): Promise<string> {
    const log = this.log(id, topic)
    const words: string[] = []
    for (let fetchOffset = log.logStartOffset; fetchOffset < log.logEndOffset;) {
      const read = await log.read({ fetchOffset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true })
      if ('outOfRange' in read) throw new Error(`Offset ${fetchOffset} is out of range`)
      const view = new BatchView(Buffer.concat(read.chunks))
      read.release()
      for (const { offset, value } of view.isControl ? [] : readRecords(view, view.recordBytes))
        if (offset >= fetchOffset) words.push(`${value}`)
      fetchOffset = view.lastOffset + 1
    }
    return words.join(' ')
  }

  /** Commits an offset of the group `g`. */
  async commit(name: string, committedOffset: number, member = { memberId: '', epoch: -1 }): Promise<string> {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    const request = { groupId: 'g', memberId: member.memberId, generationIdOrMemberEpoch: member.epoch, topics }
    const response = await this.ask(this.state(offsets).leader, apis.OffsetCommit, 9, request)
    return errorName(response.topics[0]!.partitions[0]!.errorCode)
  }

  /** The offset of the group `g`, or the error's name. */
  async committed(name: string, at: number, mayBeStale = false): Promise<number | string> {
    const { errorCode, topics } = await this.ask(at, apis.OffsetFetch, 7, {
      groupId: 'g',
      topics: [{ name, partitionIndexes: [0] }],
      mayBeStale,
    })
    return errorCode === 0 ? topics[0]!.partitions[0]!.committedOffset : errorName(errorCode)
  }
}
