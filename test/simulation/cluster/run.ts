import { silentLogger } from '../../../src/telemetry/index.ts'
import {
  ledger,
  TableWriter,
  TransactionHistory,
  table,
  transactionalClients,
  writerTimeoutMs,
} from '../../jepsen/transactions/index.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { ConsumerGroupWorkload, consumerGroupSettings } from '../consumer-groups/workload.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { Consumer } from '../node/consumer.ts'
import { GroupMember } from '../node/group-member.ts'
import type { SimulatedTopic } from '../node/history.ts'
import { OffsetCommitter } from '../node/offset-committer.ts'
import { Producer } from '../node/producer.ts'
import { readAll } from '../node/reading.ts'
import { type NamedClient, named, numbered, runAll } from '../node/run-clients.ts'
import { TopicChurn } from '../node/topic-churn.ts'
import { sleep } from '../node/world.ts'
import {
  createLedger,
  createTable,
  simulatedTransport,
  transactionSettings,
  verifyTransactions,
} from '../transactions/workload.ts'
import { assembleCluster, type ClusterOptions, untilWhole } from './assembly.ts'
import { EndWatcher } from './end-watcher.ts'
import { Mover } from './mover.ts'
import { ClusterNemesis } from './nemesis.ts'
import { Operator } from './operator.ts'
import { RecordsDeleter } from './records-deleter.ts'
import type { ClusterWorld } from './world.ts'

export interface ClusterRunOptions extends ClusterOptions {
  /** Adds transactional writers and read_committed readers. */
  readonly transactions?: boolean
  /** Adds a writer of transactions and tombstones, to a topic that is compacted all the time. */
  readonly compaction?: boolean
  /** Adds members of a group with the consumer protocol. */
  readonly consumerGroups?: boolean
  /** Runs after the random faults, once the cluster is whole. See `aimed-faults.ts`. */
  readonly aimedFault?: AimedFault
}

/** Leaves every node running. `topic` is the first of the scenario. */
export type AimedFault = (world: ClusterWorld, topic: SimulatedTopic, operator: Operator) => Promise<void>

export interface ClusterRunResult extends Partial<ConsumerGroupWorkload['counts']> {
  /** Empty without `recordTrace`, like the lines. */
  readonly traceHash: string
  readonly traceLines: readonly string[]
  readonly events: number
  readonly virtualMs: number
  readonly faults: number
  /** Starts of nodes that came to serve. */
  readonly resumes: number
  readonly acked: number
  readonly refused: number
  readonly fetched: number
  readonly commits: number
  /** Votes that were taken or given. */
  readonly voterChanges: number
  readonly wipes: number
  /** Reassignments that began, and those that were cancelled. */
  readonly moves: number
  readonly cancellations: number
  /** Requests that deleted records. */
  readonly deletions: number
  readonly topicsDeleted: number
  readonly transactionsCommitted: number
  readonly transactionsAborted: number
  readonly zombies: number
}

/** Virtual milliseconds that a phase may take, after which something hangs. */
const faultsMs = 600_000
const drainMs = 90_000
const groupsPerCommitter = 12

/**
 * Runs a cluster of three nodes, or of three brokers and three controllers, its clients and its faults from a seed. First everything at once; then no faults: every node
 * joins, the clients finish, all ISRs fill up, and everything is read and compared. Throws what was violated.
 */
export async function runCluster(options: ClusterRunOptions): Promise<ClusterRunResult> {
  const settings = [
    ...(options.transactions || options.compaction ? transactionSettings : []),
    ...(options.compaction ? ['log.cleaner.backoff.ms=200'] : []),
    ...(options.consumerGroups ? consumerGroupSettings : []),
    ...(options.settings ?? []),
  ]
  const consumerGroup = options.consumerGroups ? new ConsumerGroupWorkload() : undefined
  const { world, controllerNames, unfinished, phase, settle, zookeeper } = await assembleCluster({
    ...options,
    settings,
    ...(consumerGroup && {
      createLogger: (node, clock) => consumerGroup.observing(options.createLogger?.(node, clock) ?? silentLogger),
    }),
  })
  const { simulation, scenario, servers, history } = world
  const operator = new Operator(
    world,
    servers.filter(({ host }) => controllerNames.includes(host.name)),
  )
  const transactionHistory = new TransactionHistory()
  const transactional: NamedClient[] = options.transactions
    ? transactionalClients(transactionHistory, (name) => simulatedTransport(world, name))
    : []
  if (options.compaction) transactional.push(new TableWriter(simulatedTransport(world, table.topic)))
  const groupMembers = consumerGroup?.clients(world) ?? []
  const clientHosts = [
    'admin',
    ...scenario.producers.map((_, i) => `producer${i}`),
    ...Array.from({ length: scenario.consumerCount }, (_, i) => `consumer${i}`),
    ...[...transactional, ...groupMembers].map(({ name }) => name),
  ]
  const nemesis = new ClusterNemesis(world, operator, clientHosts)
  const topics: SimulatedTopic[] = []
  const committers: OffsetCommitter[] = []
  const { aimedFault } = options
  const made =
    aimedFault === undefined ? nemesis.run() : nemesis.run().then(() => aim(aimedFault, world, topics, operator))
  const faults = zookeeper === undefined ? made : Promise.all([made, zookeeper.disturb(world)])
  const clients = runClients(world, zookeeper ? undefined : operator, topics, committers, transactional, unfinished)
  const all = Promise.all([faults, clients, ...(consumerGroup ? [runAll(groupMembers, unfinished)] : [])])
  all.catch(() => {}) // whoever fails first ends the run; the others must not be unhandled meanwhile
  await phase('under faults', faultsMs, Promise.race([faults, all]))
  simulation.network.healAll()
  world.isDraining = true
  await phase('when the faults were over', drainMs, all)
  await phase('becoming whole', drainMs, untilWhole(world))
  if (options.transactions) {
    await phase('ending transactions', drainMs, verifyTransactions(world, transactionHistory, writerTimeoutMs))
    await phase('replicating the last markers', drainMs, untilWhole(world))
  }
  if (zookeeper !== undefined) await phase('reading the znodes', drainMs, zookeeper.verify(world))
  settle()
  await phase('at the end', drainMs, verify(world, topics, committers))
  const { transactions } = transactionHistory
  return {
    traceHash: simulation.traceHash(),
    traceLines: simulation.traceLines,
    events: simulation.eventCount,
    virtualMs: simulation.nowMs,
    faults: nemesis.faults,
    resumes: history.count('node-started'),
    acked: history.count('batch-acked'),
    refused: history.count('batch-refused'),
    fetched: history.count('fetched'),
    commits: history.count('commit-acked'),
    voterChanges: operator.changes,
    wipes: nemesis.wipes,
    moves: history.count('partition-moved'),
    cancellations: history.count('move-cancelled'),
    deletions: history.count('records-deleted'),
    topicsDeleted: history.count('topic-deleted'),
    transactionsCommitted: transactions.filter(({ outcome }) => outcome === 'committed').length,
    transactionsAborted: transactions.filter(({ outcome }) => outcome === 'aborted').length,
    zombies: transactions.filter(({ isZombie }) => isZombie).length,
    ...consumerGroup?.counts,
  }
}

async function aim(
  fault: AimedFault,
  world: ClusterWorld,
  topics: readonly SimulatedTopic[],
  operator: Operator,
): Promise<void> {
  const hasRecords = () => world.history.count('batch-acked') >= 5
  while (!hasRecords()) await sleep(world.timers, 50)
  await untilWhole(world)
  await fault(world, topics[0]!, operator)
}

/** Creates the topics, then lets everybody loose. Adds to `unfinished` who is still at work. */
async function runClients(
  world: ClusterWorld,
  operator: Operator | undefined,
  topics: SimulatedTopic[],
  committers: OffsetCommitter[],
  transactional: readonly NamedClient[],
  unfinished: Set<string>,
): Promise<void> {
  unfinished.add('setup')
  const { scenario } = world
  const admin = new Client(world, 'admin')
  for (const plan of scenario.topics) topics.push(await createTopic(admin, plan))
  const hasTable = transactional.some((client) => client instanceof TableWriter)
  const hasLedger = transactional.some((client) => !(client instanceof TableWriter))
  if (hasLedger) await createLedger(admin, admin.chance(0.5))
  if (hasTable) await createTable(admin)
  unfinished.delete('setup')
  const { producers, consumerCount, memberCount, committerCount, hasMoves, hasDeletions, hasChurn } = scenario
  // Those that are there from the start; one more comes when the churn ends.
  const lasting = [...topics]
  const erasable = lasting.filter(({ isCompacted }) => !isCompacted)
  const places = [
    ...lasting.flatMap(({ name, partitionCount }) =>
      Array.from({ length: partitionCount }, (_, partition) => ({ topic: name, partition })),
    ),
    { topic: '__consumer_offsets', partition: 0 },
    ...[...(hasLedger ? [ledger.topic, '__transaction_state'] : []), ...(hasTable ? [table.topic] : [])].map(
      (topic) => ({
        topic,
        partition: 0,
      }),
    ),
  ]
  const committing = numbered('committer', committerCount, (name) => {
    const committer = new OffsetCommitter(world, name, topics[0]!, groupsPerCommitter)
    committers.push(committer)
    return committer
  })
  const clients = [
    ...producers.map((plan, i) => named(`producer${i}`, (name) => new Producer(world, name, plan, lasting))),
    ...numbered('consumer', consumerCount, (name) => new Consumer(world, name, lasting, false)),
    ...numbered('member', memberCount, (name) => new GroupMember(world, name, lasting)),
    ...committing,
    named('ends', (name) => new EndWatcher(world, name, lasting)),
    ...transactional,
    ...(hasMoves ? [named('mover', (name) => new Mover(world, name, places))] : []),
    ...(hasDeletions ? [named('deleter', (name) => new RecordsDeleter(world, name, erasable))] : []),
    ...(hasChurn ? [named('churn', (name) => new TopicChurn(world, name, (topic) => topics.push(topic)))] : []),
    ...(operator === undefined ? [] : [{ name: 'operator', run: () => operator.run() }]),
  ]
  await runAll(clients, unfinished)
}

/**
 * All replicas are compared; then everything is read, at times after all nodes ended once more: by power loss, unless what was
 * acknowledged stands by its copies only, which that takes all at once.
 */
async function verify(
  world: ClusterWorld,
  topics: readonly SimulatedTopic[],
  committers: readonly OffsetCommitter[],
): Promise<void> {
  const { watch, servers, random, history, scenario } = world
  await watch.compareLogs()
  if (random.float() < 0.3) {
    for (const server of servers) server.end(!scenario.isVolatile)
    for (const server of servers) server.start()
    await untilWhole(world)
    await watch.compareLogs()
  }
  const reader = new Client(world, 'verifier')
  for (const topic of topics) {
    for (let partition = 0; partition < topic.partitionCount; partition++) await readAll(reader, topic, partition)
  }
  for (const committer of committers) await committer.verify()
  for (const server of servers) {
    await server.stop()
    if (server.host.isUp) history.fail(new PropertyViolation('a node stops when asked', `${server.host.name} did not`))
  }
}
