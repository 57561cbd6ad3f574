import { loadShareParts } from '../../../../src/broker/coordinators/share/share-service.ts'
import { loadSchedules } from '../../../../src/broker/node/services/schedule-host.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { ConsumerGroupWorkload, consumerGroupSettings } from '../../broker/coordinators/group/workload.ts'
import { queueSettings } from '../../broker/coordinators/share/workload.ts'
import { transactionSettings } from '../../broker/coordinators/transaction/workload.ts'
import { scheduleSettings } from '../../broker/schedule/workload.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { Client } from '../node/client.ts'
import type { SimulatedTopic } from '../node/history.ts'
import { runAll } from '../node/run-clients.ts'
import { sleep } from '../node/world.ts'
import { assembleCluster, type ClusterOptions, untilWhole } from './assembly.ts'
import { keepMoving, lead } from './mover.ts'
import { ClusterNemesis } from './nemesis.ts'
import { Operator } from './operator.ts'
import {
  compactionWorkload,
  queueWorkload,
  RecordsWorkload,
  schedulesWorkload,
  transactionsWorkload,
  type Workload,
} from './workloads.ts'
import type { ClusterWorld } from './world.ts'

export interface ClusterRunOptions extends ClusterOptions {
  /** Adds transactional writers and read_committed readers. */
  readonly transactions?: boolean
  /** Adds a writer of transactions and tombstones, to a topic that is compacted all the time. */
  readonly compaction?: boolean
  /** Adds members of a group with the consumer protocol. */
  readonly consumerGroups?: boolean
  /** Adds a share group on a compacted topic, with dead letters. */
  readonly queues?: boolean
  /** Adds clients that schedule, replace and cancel records. */
  readonly schedules?: boolean
  /** Makes further workloads. `stack` ends with the run. */
  readonly moreWorkloads?: (world: ClusterWorld, undos: (() => void)[]) => readonly Workload[]
  /** Runs after the random faults and the moves, once the cluster is whole. See `aimed-faults.ts`. */
  readonly aimedFault?: AimedFault
  readonly lastAct?: LastAct
}

/** Runs after all other checks, and may replace the cluster. Throws what was violated, or returns counts. */
export type LastAct = (
  stage: Pick<AssembledCluster, 'zookeeper' | 'stopWatching'> & { readonly nemesis: ClusterNemesis },
) => Promise<object | undefined>

type AssembledCluster = Awaited<ReturnType<typeof assembleCluster>>

/** Leaves every node running. `topic` is the first of the scenario. */
export type AimedFault = (world: ClusterWorld, topic: SimulatedTopic, operator: Operator) => Promise<void>

/** Virtual milliseconds that a phase may take, after which something hangs. */
const faultsMs = 600_000
const drainMs = 120_000

/**
 * Runs a cluster, its clients and its faults from a seed. First everything at once; then no faults: every node joins, the
 * clients finish, all ISRs fill up, and everything is read and compared. Throws what was violated.
 */
export async function runCluster(options: ClusterRunOptions) {
  if (options.queues) await loadShareParts()
  if (options.schedules) await loadSchedules()
  const group = options.consumerGroups ? new ConsumerGroupWorkload() : undefined
  const cluster = await assembleCluster({
    ...options,
    settings: [
      ...(options.transactions || options.compaction ? transactionSettings : []),
      ...(options.compaction ? ['log.cleaner.backoff.ms=200'] : []),
      ...(group ? consumerGroupSettings : []),
      ...(options.queues ? queueSettings : []),
      ...(options.schedules ? scheduleSettings : []),
      ...(options.settings ?? []),
    ],
    ...(group && {
      createLogger: (node, clock) => group.observing(options.createLogger?.(node, clock) ?? silentLogger),
    }),
  })
  const { world } = cluster
  const undos: (() => void)[] = []
  const workloads: Workload[] = [
    ...(options.transactions ? [transactionsWorkload(world)] : []),
    ...(options.compaction ? [compactionWorkload(world)] : []),
    ...(group ? [{ create: async () => ({ clients: group.clients(world) }), verify: async () => group.counts }] : []),
    ...(options.queues ? [queueWorkload(world, undos)] : []),
    ...(options.moreWorkloads?.(world, undos) ?? []),
    // The last one, because it may move the clocks.
    ...(options.schedules ? [schedulesWorkload(world)] : []),
  ]
  try {
    return await play(cluster, workloads, options)
  } catch (error) {
    if (error instanceof Error) error.message = [error.message, ...world.story].join('\n  ')
    throw error
  } finally {
    for (const undo of undos.reverse()) undo()
  }
}

async function play(
  { world, controllerNames, unfinished, phase, stopWatching, zookeeper }: AssembledCluster,
  workloads: readonly Workload[],
  { aimedFault, lastAct }: ClusterRunOptions,
) {
  const { simulation, scenario, servers, history, watch } = world
  const controllers = zookeeper ? [] : servers.filter(({ host }) => controllerNames.includes(host.name))
  const operator = new Operator(world, controllers)
  const records = new RecordsWorkload(world)
  const clientHosts = ['admin']
  const admin = new Client(world, 'admin')
  const created = [records, ...workloads].map((workload) => workload.create(admin))
  unfinished.add('setup')
  const setup = Promise.all(created).finally(() => unfinished.delete('setup'))
  const clients = created.map(async (creation) => {
    const { clients } = await creation
    clientHosts.push(...clients.map(({ name, host = name }) => host))
    await runAll(clients, unfinished)
  })
  const moverWorld = { ...world, isDraining: !scenario.hasMoves }
  const moves = setup.then((all) => {
    const places = all.flatMap(({ places = [] }) => places)
    return keepMoving(new Client(moverWorld, 'mover'), places)
  })
  const nemesis = new ClusterNemesis(world, operator, { hosts: clientHosts, topics: records.topics, setup })
  const faults = Promise.all([nemesis.run(), zookeeper?.disturb(world)]).then(async () => {
    moverWorld.isDraining = true
    if (aimedFault === undefined) return
    world.pace.wake()
    await moves
    while (records.topics.length > 0 && history.count('batch-acked') < 5) await sleep(world.timers, 50)
    await untilWhole(world)
    await aimedFault(world, records.topics[0]!, operator)
  })
  const all = Promise.all([faults, moves, ...clients, zookeeper ? undefined : operator.run()])
  all.catch(() => {}) // whoever fails first ends the run; the others must not be unhandled meanwhile
  await phase('under faults', faultsMs, Promise.race([faults, all]))
  simulation.network.healAll()
  world.isDraining = true
  world.pace.wake()
  await phase('when the faults were over', drainMs, all)
  await phase('becoming whole', drainMs, untilWhole(world))
  // Damage that no read has met shows only when its broker serves.
  if (watch.hasDamage) await phase('electing the damaged broker', drainMs, lead(world, nemesis.victim.host.name))
  const counts: Record<string, number> = {}
  for (const workload of workloads) {
    const verified = workload.verify?.()
    if (verified !== undefined) Object.assign(counts, await phase('checking a workload', drainMs, verified))
  }
  await phase('replicating the last records', drainMs, untilWhole(world))
  if (zookeeper !== undefined) await phase('reading the znodes', drainMs, zookeeper.verify(world))
  await phase('at the end', drainMs, verify(world, records))
  if (lastAct !== undefined)
    Object.assign(counts, await phase('in the last act', drainMs, lastAct({ nemesis, zookeeper, stopWatching })))
  return {
    ...simulation.result(),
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
    ...counts,
  } as Counts & { traceHash: string; traceLines: readonly string[] }
}

/** Those of the run, and those of its workloads. */
type Counts = Record<'acked' | 'events', number> &
  Partial<Record<'transactionsCommitted' | 'handovers' | 'acceptances' | 'deliveries', number>>

/**
 * All replicas are compared; then everything is read, at times after all nodes ended once more: by power loss, unless what was
 * acknowledged stands by its copies only, which that takes all at once.
 */
async function verify(world: ClusterWorld, records: RecordsWorkload): Promise<void> {
  const { watch, servers, random, history, scenario } = world
  await watch.compareLogs()
  if (random.float() < (scenario.isShort ? 0.1 : 0.3)) {
    for (const server of servers) server.end(!scenario.isVolatile)
    for (const server of servers) server.start()
    await untilWhole(world)
    await watch.compareLogs()
  }
  await records.readBack()
  if (scenario.isShort && random.float() < 0.9) return
  for (const server of servers) {
    if (!server.isUp) continue
    await server.stop()
    if (server.host.isUp) history.fail(new PropertyViolation('a node stops when asked', `${server.host.name} did not`))
  }
}
