import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { longPolls } from '../support/in-process/long-polls.ts'
import { type KafkaBroker, startKafkaBroker } from '../support/processes/kafka-broker.ts'
import type { Peer } from '../support/processes/peers.ts'
import { Recorder } from './recorder.ts'

/** What both brokers are told, so that they differ in nothing that is a choice. */
export const sharedConfig = {
  'offsets.topic.num.partitions': 5,
  'transaction.state.log.num.partitions': 1,
  'transaction.state.log.min.isr': 1,
  'share.coordinator.state.topic.num.partitions': 3,
  'group.initial.rebalance.delay.ms': 0,
  'group.max.size': 3,
  'group.consumer.max.size': 3,
  'group.consumer.assignment.interval.ms': 0,
  // Rookery names no longer interval while a group rebalances.
  'group.consumer.heartbeat.interval.ms': 100,
  'group.consumer.min.heartbeat.interval.ms': 1,
  'group.consumer.min.session.timeout.ms': 1,
  'node.id': 1,
  'log.roll.hours': 100,
  // Scenarios send records of 2023.
  'log.retention.ms': -1,
  // Rookery flushes what it acknowledges by default, Kafka leaves that to the operating system.
  'log.flush.interval.messages': '9223372036854775807',
  'group.share.max.size': 3,
  'group.share.assignment.interval.ms': 0,
  'group.share.heartbeat.interval.ms': 100,
  'group.share.min.heartbeat.interval.ms': 1,
}

export const kafkaConfig = {
  ...sharedConfig,
  'group.share.assignor.offload.enable': false,
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': 100,
  // Only what Rookery has.
  'group.coordinator.rebalance.protocols': 'classic,consumer',
  // An assignment in the background would reach a member one heartbeat later.
  'group.consumer.assignor.offload.enable': false,
}

/** What Rookery doesn't have is off. */
export const kafkaFeatures = {
  'eligible.leader.replicas.version': 0,
  'streams.version': 0,
}

/** An Apache Kafka node and a Rookery node, which are told the same. */
export class BrokerPair implements AsyncDisposable {
  readonly kafka: KafkaBroker
  readonly #folder: string
  #rookery: Broker

  private constructor(kafka: KafkaBroker, rookery: Broker, folder: string) {
    this.kafka = kafka
    this.#rookery = rookery
    this.#folder = folder
  }

  /** Both serve, groups too. */
  static async start(peer: Peer): Promise<BrokerPair> {
    const folder = await mkdtemp(join(tmpdir(), 'rookery-oracle-'))
    const [kafka, rookery] = await Promise.all([
      startKafkaBroker(peer, { config: kafkaConfig, features: kafkaFeatures }),
      startBroker({ storage: folder, config: { ...sharedConfig, ...longPolls } }),
    ])
    const pair = new BrokerPair(kafka, rookery, folder)
    await pair.#untilCoordinatorsServe()
    return pair
  }

  /** Kafka's, then Rookery's. */
  get ports(): readonly [number, number] {
    return [this.kafka.port, this.#rookery.port]
  }

  /** Both with their data and ports, and `config` on top of what they were told. */
  async restart(config: Readonly<Record<string, string | number | boolean>>): Promise<void> {
    const restartRookery = async () => {
      const { port } = this.#rookery
      await this.#rookery.stop()
      this.#rookery = await startBroker({
        storage: this.#folder,
        port,
        // Like Kafka, it then forgets a producer with old timestamps at the start, though that producer may still retry.
        config: { ...sharedConfig, ...longPolls, 'producer.id.retry.window.ms': 0, ...config },
      })
    }
    await Promise.all([this.kafka.restart(config), restartRookery()])
    await this.#untilCoordinatorsServe()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kafka[Symbol.asyncDispose]()
    await this.#rookery.stop()
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }

  async #untilCoordinatorsServe(): Promise<void> {
    await Promise.all(this.ports.map(untilCoordinatorsServe))
  }
}

/** Kafka makes an internal topic when its coordinator is first looked for, and gets producer ids when one is first asked for. */
export async function untilCoordinatorsServe(port: number): Promise<void> {
  await using recorder = new Recorder(port, 'warm-up')
  const areServed = async () => {
    const coordinator = await recorder.unrecorded(apis.FindCoordinator, 0, { key: 'warm-up' })
    if (coordinator.errorCode !== 0) return false
    await recorder.unrecorded(apis.FindCoordinator, 1, { key: 'warm-up', keyType: 1 })
    const { transactionStates } = await recorder.unrecorded(apis.DescribeTransactions, 0, {
      transactionalIds: ['warm-up'],
    })
    if (transactionStates[0]?.errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return false
    const groups = Array.from({ length: 30 }, (_, i) => `warm-up-${i}`)
    const { groups: described } = await recorder.unrecorded(apis.DescribeGroups, 0, { groups })
    const producer = await recorder.unrecorded(apis.InitProducerId, 0, {
      transactionalId: null,
      transactionTimeoutMs: 1000,
    })
    return producer.errorCode === 0 && described.every(({ errorCode }) => errorCode === 0)
  }
  await until(areServed, 'groups are served')
}
