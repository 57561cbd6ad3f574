/** The clients of each feature. Any of them can share a cluster. */
import type { TopicPartition } from '../../../../src/foundation/base/index.ts'
import { offsetsTopic, transactionsTopic } from '../../../../src/foundation/config/index.ts'
import {
  committedReaders,
  ledger,
  TableWriter,
  TransactionHistory,
  table,
  transactionalClients,
  writerTimeoutMs,
} from '../../../jepsen/transactions/index.ts'
import { Ledger } from '../../broker/coordinators/share/ledger.ts'
import { Queue, queuePlaces } from '../../broker/coordinators/share/workload.ts'
import {
  createLedger,
  createTable,
  simulatedTransport,
  verifyTransactions,
} from '../../broker/coordinators/transaction/workload.ts'
import { ScheduleWorkload, schedulePartitions } from '../../broker/schedule/workload.ts'
import { ClientProducer } from '../../client/api/producer.ts'
import { ClientReader } from '../../client/api/readers.ts'
import { ClientWriter } from '../../client/api/writer.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { Consumer } from '../node/consumer.ts'
import { GroupMember } from '../node/group-member.ts'
import type { SimulatedTopic } from '../node/history.ts'
import { OffsetCommitter } from '../node/offset-committer.ts'
import { Producer } from '../node/producer.ts'
import { readAll } from '../node/reading.ts'
import { type NamedClient, named, numbered } from '../node/run-clients.ts'
import { TopicChurn } from '../node/topic-churn.ts'
import { watchEnds } from './end-watcher.ts'
import { keepDeleting } from './records-deleter.ts'
import type { ClusterWorld } from './world.ts'

export interface Workload {
  /** Creates the topics, and returns the clients and the partitions that may be reassigned. */
  create(admin: Client): Promise<{ clients: readonly NamedClient[]; places?: readonly TopicPartition[] }>
  /** Runs once the cluster is whole again. Throws what was violated, or returns counts. */
  verify?(): Promise<object | undefined>
}

const groupsPerCommitter = 12
/** More than all clock jumps of a run together. */
const clockLeapMs = 6 * 3_600_000

/** The scenario's producers, consumers and groups. The checkers of the history judge them. */
export class RecordsWorkload implements Workload {
  readonly topics: SimulatedTopic[] = []
  readonly #world: ClusterWorld
  readonly #committers: OffsetCommitter[] = []
  #reader: ClientReader | undefined

  constructor(world: ClusterWorld) {
    this.#world = world
  }

  async create(admin: Client) {
    const world = this.#world
    const { producers, consumerCount, memberCount, committerCount, hasDeletions, hasChurn } = world.scenario
    for (const plan of world.scenario.topics) this.topics.push(await createTopic(admin, plan))
    // One more topic comes when the churn ends.
    const lasting = [...this.topics]
    if (lasting.length === 0) return { clients: [] }
    const erasable = lasting.filter(({ isCompacted }) => !isCompacted)
    if (world.scenario.usesClient === true) this.#reader = new ClientReader(world, lasting)
    const clients: NamedClient[] = [
      ...(this.#reader === undefined ? [] : [this.#reader]),
      ...producers.map((plan, i) => {
        const isGood = world.scenario.usesClient && plan.isIdempotent && plan.mischief === 0
        return named(`producer${i}`, (name) => new (isGood ? ClientProducer : Producer)(world, name, plan, lasting))
      }),
      ...numbered('consumer', consumerCount, (name) => new Consumer(world, name, lasting, false)),
      ...numbered('member', memberCount, (name) => new GroupMember(world, name, lasting)),
      ...numbered('committer', committerCount, (name) => {
        this.#committers.push(new OffsetCommitter(world, name, lasting[0]!, groupsPerCommitter))
        return this.#committers.at(-1)!
      }),
      { name: 'ends', run: () => watchEnds(new Client(world, 'ends'), lasting) },
      ...(hasDeletions ? [{ name: 'deleter', run: () => keepDeleting(new Client(world, 'deleter'), erasable) }] : []),
      ...(hasChurn ? [named('churn', (name) => new TopicChurn(world, name, (topic) => this.topics.push(topic)))] : []),
    ]
    return { clients, places: [...lasting.flatMap(topicPartitionsOf), { topic: offsetsTopic, partition: 0 }] }
  }

  /** Reads everything. No node may be behind the others. */
  async readBack(): Promise<void> {
    const reader = new Client(this.#world, 'verifier')
    await this.#reader?.verify(reader)
    for (const topic of this.topics) {
      for (const { partition } of topicPartitionsOf(topic))
        await readAll(reader, topic, partition, this.#world.watch.hasDamage)
    }
    for (const committer of this.#committers) await committer.verify()
  }
}

export function topicPartitionsOf({ name, partitionCount }: SimulatedTopic): TopicPartition[] {
  return Array.from({ length: partitionCount }, (_, partition) => ({ topic: name, partition }))
}

export function transactionsWorkload(world: ClusterWorld, history = new TransactionHistory()): Workload {
  history.committedOffsetOf = (partition) => world.watch.committedOffsetOf({ topic: ledger.topic, partition })
  return {
    async create(admin) {
      await createLedger(admin, admin.chance(0.5))
      const connect = (name: string) => simulatedTransport(world, name, world.scenario.isShort ? 4 : 1)
      const clientWriter = (name: string, version: 1 | 2) =>
        named(name, () => new ClientWriter(world, name, history, version))
      return {
        clients: world.scenario.usesClient
          ? [clientWriter('writer-1', 1), clientWriter('writer-2', 2), ...committedReaders(history, connect)]
          : transactionalClients(history, connect),
        places: [ledger.topic, transactionsTopic].map((topic) => ({ topic, partition: 0 })),
      }
    },
    async verify() {
      await verifyTransactions(world, history, writerTimeoutMs)
      const { transactions } = history
      return {
        transactionsCommitted: transactions.filter(({ outcome }) => outcome === 'committed').length,
        transactionsAborted: transactions.filter(({ outcome }) => outcome === 'aborted').length,
        zombies: transactions.filter(({ isZombie }) => isZombie).length,
      }
    },
  }
}

/** The comparison of the replicas judges it. */
export function compactionWorkload(world: ClusterWorld): Workload {
  return {
    async create(admin) {
      await createTable(admin)
      const clients = [new TableWriter(simulatedTransport(world, table.topic, world.scenario.isShort ? 4 : 1))]
      return { clients, places: [{ topic: table.topic, partition: 0 }] }
    },
  }
}

export function queueWorkload(world: ClusterWorld, undos: (() => void)[]): Workload {
  const deliveries = new Ledger(world)
  const queue = new Queue(world, deliveries)
  undos.push(deliveries.install())
  return {
    async create() {
      await queue.create()
      const workers = ['worker0', 'worker1', 'worker2'].flatMap((host) =>
        [0, 1].map((each) => ({ name: `${host}-${each}`, host, run: () => queue.work(host, each) })),
      )
      const others = [
        { name: 'producer', run: () => queue.produce() },
        { name: 'dead letters', host: 'admin', run: () => queue.enableDeadLetters() },
      ]
      return { clients: [...others, ...workers], places: queuePlaces }
    },
    verify: async () => ({ deadLetters: await queue.verify(), loads: deliveries.loadCount, ...deliveries.totals }),
  }
}

export function schedulesWorkload(world: ClusterWorld): Workload {
  const workload = new ScheduleWorkload(world)
  return {
    async create() {
      await workload.create()
      const clients = [
        ...numbered('writer', 2, (name) => ({ run: () => workload.write(name) })),
        named('transactions', (name) => ({ run: () => workload.writeInTransactions(name) })),
      ]
      return { clients, places: schedulePartitions }
    },
    verify() {
      if (world.scenario.faults.includes('clock-jump'))
        for (const { host } of world.servers) host.jumpClock(clockLeapMs)
      return workload.verify()
    },
  }
}
