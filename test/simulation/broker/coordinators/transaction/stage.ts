import assert from 'node:assert/strict'
import type { Partition } from '../../../../../src/broker/replication/index.ts'
import { offsetsTopic, transactionsTopic } from '../../../../../src/foundation/config/index.ts'
import { apis } from '../../../../../src/foundation/protocol/index.ts'
import {
  fetchCommitted,
  ledger,
  type Transaction,
  TransactionalProducer,
  TransactionHistory,
  type Transport,
} from '../../../../jepsen/transactions/index.ts'
import { assembleCluster, type ClusterOptions, untilWhole } from '../../../simulator/cluster/assembly.ts'
import { type ClusterWorld, nodeIdOf, nodeNames } from '../../../simulator/cluster/world.ts'
import { Client } from '../../../simulator/node/client.ts'
import type { Server } from '../../../simulator/node/server.ts'
import { createLedger, simulatedTransport, transactionSettings, verifyTransactions } from './workload.ts'

/** The partitions of a scripted transaction, and their leaders at its start. Every marker crosses the network. */
export const roles = {
  coordinator: { topic: transactionsTopic, partition: 0, node: 'n1' },
  partition: { topic: ledger.topic, partition: 0, node: 'n2' },
  'other partition': { topic: ledger.topic, partition: 1, node: 'n3' },
  group: { topic: offsetsTopic, partition: 0, node: 'n3' },
} as const
export type Role = keyof typeof roles

const writeTimeoutMs = 1000
export const followerWaitMs = 500
/** Longer than a failover, so that a client that retries can always commit. */
const timeoutMs = 15_000

const settings = [
  ...transactionSettings,
  'transaction.state.log.num.partitions=1',
  'offsets.topic.num.partitions=1',
  `offsets.commit.timeout.ms=${writeTimeoutMs}`,
  `replica.fetch.wait.max.ms=${followerWaitMs}`,
  'replica.lag.time.max.ms=10000',
  'replica.high.watermark.checkpoint.interval.ms=5000',
  'log.flush.offset.checkpoint.interval.ms=5000',
  'auto.leader.rebalance.enable=false',
]

/** A simulated cluster for scripted faults. Virtual time passes only while a script waits for it. */
export class Stage {
  readonly world: ClusterWorld
  readonly #history = new TransactionHistory()
  readonly #admin: Client
  readonly #reader: Transport
  #producerCount = 0

  private constructor(world: ClusterWorld) {
    this.world = world
    this.#admin = new Client(world, 'admin')
    this.#reader = simulatedTransport(world, 'reader')
  }

  /** With `separateRoles`, cutting the links between brokers leaves the controllers at work. */
  static async start(options: Pick<ClusterOptions, 'seed' | 'separateRoles' | 'threads' | 'settings'>): Promise<Stage> {
    const { world } = await assembleCluster({
      ...options,
      faults: [],
      settings: [...settings, ...(options.settings ?? [])],
    })
    const stage = new Stage(world)
    for (const server of world.servers) server.start()
    await stage.run(untilWhole(world))
    await stage.run(createLedger(stage.#admin, false))
    // Looking for a coordinator creates its topic.
    for (const subject of [{ group: 'g' }, { transactionalId: 't' }]) await stage.run(stage.#admin.connection(subject))
    return stage
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.world.simulation.run(work)
  }

  leader(role: Role): Partition {
    const leader = this.world.watch.leaderOf(roles[role])
    assert(leader, `The ${role} has no leader`)
    return leader
  }

  server(role: Role): Server {
    return this.world.servers.find(({ host }) => host.name === roles[role].node)!
  }

  /** Puts all leaders in place. The new producer has committed once, so all its connections and the brokers' are open. */
  async newProducer(version: 1 | 2): Promise<TransactionalProducer> {
    await this.#recover()
    for (const role of Object.keys(roles) as Role[]) {
      await this.prefer(role, roles[role].node)
      await this.elect(role, roles[role].node)
    }
    const transactionalId = `producer${this.#producerCount++}`
    const transport = simulatedTransport(this.world, transactionalId)
    const producer = new TransactionalProducer(transport, this.#history, { transactionalId, version, timeoutMs })
    assert(await this.run(producer.init()))
    const first = producer.begin()
    await this.run(this.fill(producer, first))
    assert(await this.run(producer.end(first, 'commit')))
    await this.#recover()
    return producer
  }

  /** A client hears of a commit before the markers are written, and the coordinator's last record follows those. */
  async untilTransactionsComplete(): Promise<void> {
    const request = { stateFilters: ['PrepareCommit', 'PrepareAbort'], producerIdFilters: [] }
    for (let tries = 0; tries < 100; tries++) {
      const listed = await this.run(this.#admin.request(apis.ListTransactions, 0, request, { transactionalId: 't' }))
      if (listed?.errorCode === 0 && listed.transactionStates.length === 0) return
      await this.world.simulation.runFor(50)
    }
    assert.fail('An earlier transaction does not complete')
  }

  /** Writes to both partitions, and commits an offset. */
  async fill(producer: TransactionalProducer, transaction: Transaction): Promise<void> {
    for (const partition of ledger.partitions)
      assert(await producer.write(transaction, partition), 'A batch is refused')
    assert(await producer.commitOffset(transaction, `group${transaction.number}`), 'The offset is refused')
  }

  /** Makes `node` the preferred leader. */
  async prefer(role: Role, node: string): Promise<void> {
    const { topic: name, partition: partitionIndex } = roles[role]
    const replicas = [node, ...nodeNames.filter((each) => each !== node)].map(nodeIdOf)
    const topics = [{ name, partitions: [{ partitionIndex, replicas }] }]
    const answer = await this.run(this.#admin.request(apis.AlterPartitionReassignments, 0, { timeoutMs: 3000, topics }))
    assert.equal(answer?.responses[0]?.partitions[0]?.errorCode, 0)
  }

  /** Resolves when the preferred `node` leads. */
  async elect(role: Role, node: string): Promise<void> {
    const { topic, partition } = roles[role]
    const { simulation, watch } = this.world
    const topicPartitions = [{ topic, partitions: [partition] }]
    await this.run(this.#admin.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions }))
    await simulation.runUntil(() => watch.leaderOf(roles[role])?.leaderId === nodeIdOf(node))
  }

  /** Stops all traffic between brokers, also the data in flight. */
  freeze(): void {
    this.world.simulation.network.partition(...nodeNames.map((name) => [name]))
  }

  /** Records what a read_committed consumer sees now at the end of each partition. */
  async read(): Promise<void> {
    for (const role of ['partition', 'other partition'] as const) {
      const fetch = () =>
        this.run(fetchCommitted(this.#reader, roles[role].partition, Math.max(0, this.leader(role).highWatermark - 6)))
      // The first attempt may go to a former leader.
      const read = (await fetch()) ?? (await fetch())
      assert(read, `The ${role} cannot be read`)
      this.#history.committedReads.push(read)
    }
  }

  /** Ends all faults, and throws the first violation. Call it once. */
  async verify(): Promise<void> {
    await this.#recover()
    await this.run(verifyTransactions(this.world, this.#history, timeoutMs))
    await this.#recover()
    await this.run(this.world.watch.compareLogs())
  }

  async #recover(): Promise<void> {
    this.world.simulation.network.healAll()
    for (const server of this.world.servers) if (!server.host.isUp) server.start()
    await this.run(untilWhole(this.world))
  }
}
