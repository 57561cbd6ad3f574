import type { NodeParts, RunningNode } from '../../../../src/broker/node/index.ts'
import type { LeaderEpoch } from '../../../../src/foundation/base/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type ObjectStore, type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { apis, ErrorCode, type FetchResponse } from '../../../../src/foundation/protocol/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { inlineThreads } from '../../../support/in-process/inline-threads.ts'
import { createSimulation } from '../platform/index.ts'
import { memberSettings, startMember } from './member.ts'

const ids = [1, 2, 3]

interface QuietClusterOptions {
  readonly seed?: number
  /** The data threads of each node. */
  readonly threads?: readonly number[]
  /** The time that a message between two threads takes. */
  readonly threadDelayMs?: number
  readonly settingsOf?: (nodeId: number) => readonly string[]
  /** The nodes whose disks ignore case. */
  readonly ignoringCase?: readonly number[]
  /** The store of tiered topics, as one process sees it. */
  readonly storeOf?: (platform: Platform) => ObjectStore
}

export type QuietCluster = Awaited<ReturnType<typeof startQuietCluster>>

/** Three simulated nodes without faults, and a client of node 1. Call its functions inside `simulation.run`. */
export async function startQuietCluster(options: QuietClusterOptions = {}) {
  const { threads = [1, 1, 1], threadDelayMs = 0, settingsOf = () => [], storeOf } = options
  const simulation = createSimulation({ seed: options.seed ?? 1 })
  const parts: NodeParts[] = []
  const start = (id: number): Promise<RunningNode> => {
    const host = simulation.host(`n${id}`)
    host.disk.ignoresCase = options.ignoringCase?.includes(id) ?? false
    return startMember(host, [...memberSettings(id, { brokerIds: ids }), ...settingsOf(id)], (platform) => {
      const shared = storeOf === undefined ? {} : { openTieredStore: () => Promise.resolve(storeOf(platform)) }
      return {
        ...shared,
        onAssembled: (assembled) => Object.assign(parts, { [id - 1]: assembled }),
        dataThreads: {
          count: threads[id - 1]!,
          threads: inlineThreads(platform, { delayMs: () => threadDelayMs, shared }),
        },
      }
    })
  }
  const nodes = await simulation.run(Promise.all(ids.map(start)))
  const { platform } = simulation.host('client')
  const connect = (id = 1) =>
    KafkaClient.connect({ platform, host: `n${id}`, port: 9092, clientId: 'test', timeoutMs: 60_000 })
  const client = await simulation.run(connect())
  const sleep = (ms: number) => pause(platform.timers, ms)

  /** Node 1 leads all partitions, and is the first of `replicas`. */
  async function createTopic(name: string, count: number, replicas: readonly number[], configs = {}): Promise<void> {
    const assignments = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, brokerIds: replicas }))
    const entries = Object.entries<string>(configs).map(([key, value]) => ({ name: key, value }))
    const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs: entries }
    const { topics } = await client.request(apis.CreateTopics, 7, { topics: [topic], timeoutMs: 5000 })
    if (topics[0]!.errorCode !== ErrorCode.NONE) throw new Error(`${name}: ${topics[0]!.errorMessage}`)
    await sleep(1000)
  }

  /** With acks=all. Resolves with the offset. */
  const produce = (topic: string, partition: number, value = Buffer.from('tea'), through = client) =>
    produceBatch(through, topic, partition, { records: [{ key: null, value, timestamp: platform.clock.now() }] })

  return { simulation, nodes, parts, start, client, connect, sleep, createTopic, produce }
}

/** A consumer with one fetch session over all partitions of its topics. Every batch has to be one record. */
export class SessionConsumer {
  readonly #client: KafkaClient
  #changed: { topic: string; partition: number; fetchOffset: number }[]
  #sessionId = 0
  #epoch = 0

  constructor(client: KafkaClient, partitionCounts: Readonly<Record<string, number>>) {
    this.#client = client
    this.#changed = Object.entries(partitionCounts).flatMap(([topic, length]) =>
      Array.from({ length }, (_, partition) => ({ topic, partition, fetchOffset: 0 })),
    )
  }

  /** Resolves with the partitions of the response, by name. */
  async poll(maxWaitMs: number, minBytes = 1): Promise<Map<string, FetchResponse['responses'][0]['partitions'][0]>> {
    const topics = this.#changed.splice(0).map(({ topic, ...partition }) => ({
      topic,
      partitions: [{ ...partition, currentLeaderEpoch: -1 as LeaderEpoch, partitionMaxBytes: 100_000 }],
    }))
    const session = { sessionId: this.#sessionId, sessionEpoch: this.#epoch++ }
    const response = await this.#client.request(apis.Fetch, 12, { ...session, maxWaitMs, minBytes, topics })
    if (response.errorCode !== ErrorCode.NONE) throw new Error(`Fetch failed with ${response.errorCode}`)
    this.#sessionId = response.sessionId
    const all = response.responses.flatMap(({ topic, partitions }) => partitions.map((each) => ({ topic, each })))
    for (const { topic, each } of all) {
      if (each.records?.length)
        this.#changed.push({ topic, partition: each.partitionIndex, fetchOffset: each.highWatermark })
    }
    return new Map(all.map(({ topic, each }) => [`${topic}-${each.partitionIndex}`, each]))
  }
}
