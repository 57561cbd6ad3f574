import type { TopicPartition } from '../../../src/base/index.ts'
import { loadSchedules } from '../../../src/node/schedule-host.ts'
import { apis } from '../../../src/protocol/index.ts'
import { assembleCluster, type ClusterOptions, untilWhole } from '../cluster/assembly.ts'
import { Mover } from '../cluster/mover.ts'
import { ClusterNemesis } from '../cluster/nemesis.ts'
import { Operator } from '../cluster/operator.ts'
import { type ClusterWorld, nodeIdOf, nodeNames } from '../cluster/world.ts'
import { Client } from '../node/client.ts'
import { runAll } from '../node/run-clients.ts'
import { sleep } from '../node/world.ts'
import { ScheduleWorkload, schedulePartition, schedulePartitions, scheduleSettings } from './workload.ts'

const faultsMs = 600_000
const drainMs = 120_000
/** More than all clock jumps of a run together. */
const clockLeapMs = 6 * 3_600_000
const writers = ['writer0', 'writer1']

/** Runs a schedule topic on a simulated cluster, under the faults of a seed. Throws what was violated. */
export async function runSchedules(options: ClusterOptions) {
  await loadSchedules()
  const settings = [...scheduleSettings, ...(options.settings ?? [])]
  const { world, controllerNames, unfinished, phase, zookeeper } = await assembleCluster({ ...options, settings })
  const { simulation, servers, history } = world
  const workload = new ScheduleWorkload(world)
  const controllers = servers.filter(({ host }) => controllerNames.includes(host.name))
  const nemesis = new ClusterNemesis(world, new Operator(world, controllers), ['admin', 'transactions', ...writers])
  const clients = [
    ...writers.map((name) => ({ name, run: () => workload.write(name) })),
    { name: 'transactions', run: () => workload.writeInTransactions('transactions') },
  ]
  const created = workload.create()
  const moverWorld = { ...world }
  const moves = created.then(() => new Mover(moverWorld, 'mover', schedulePartitions).run())
  const faults = Promise.all([nemesis.run(), zookeeper?.disturb(world), created]).then(async () => {
    moverWorld.isDraining = true
    await moves
    await loseTail(world)
  })
  const all = Promise.all([faults, created.then(() => runAll(clients, unfinished))])
  all.catch(() => undefined) // the first failure ends the run
  await phase('under faults', faultsMs, Promise.race([faults, all]))
  simulation.network.healAll()
  world.isDraining = true
  await phase('when the faults were over', drainMs, all)
  await phase('becoming whole', drainMs, untilWhole(world))
  if (world.scenario.faults.includes('clock-jump')) for (const { host } of servers) host.jumpClock(clockLeapMs)
  const verified = workload.verify()
  await phase('delivering the last records', drainMs, verified)
  if (history.violation !== undefined) throw history.violation
  return {
    traceHash: simulation.traceHash(),
    traceLines: simulation.traceLines,
    events: simulation.eventCount,
    virtualMs: simulation.nowMs,
    faults: nemesis.faults,
    moves: history.count('partition-moved'),
    ...(await verified),
  }
}

/**
 * The scheduler's broker loses the only follower of its partition, while it can still commit transactions with the third
 * broker. Then it dies, and the follower leads without its newest records. Random faults hardly ever arrange this.
 */
async function loseTail(world: ClusterWorld): Promise<void> {
  const { simulation, servers, timers, pace } = world
  const [leader, follower, third] = nodeNames as [string, string, string]
  const admin = new Client(world, 'admin')
  // A partition keeps its leader if that stays a replica. So these two steps leave the first broker in the lead.
  await assign(admin, world, schedulePartition, [leader, third])
  for (const each of schedulePartitions) {
    await assign(admin, world, each, [leader, each === schedulePartition ? follower : third])
  }
  await untilWhole(world)
  pace.refresh()
  await sleep(timers, 300)
  simulation.network.cut(leader, follower)
  simulation.network.cut(follower, leader)
  await sleep(timers, 500)
  const server = servers.find(({ host }) => host.name === leader)!
  server.end(false)
  simulation.network.healAll()
  await sleep(timers, 4000)
  if (!server.host.isUp) server.start()
}

/** Resolves when the partition has exactly these replicas. */
async function assign(admin: Client, { watch }: ClusterWorld, { topic, partition }: TopicPartition, nodes: string[]) {
  const replicas = nodes.map(nodeIdOf)
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, replicas }] }]
  while (String(watch.newest?.topics.byName(topic)?.partitions[partition]?.replicas) !== String(replicas)) {
    await admin.request(apis.AlterPartitionReassignments, 1, { timeoutMs: 3000, topics })
    await admin.sleep(100)
  }
}
