import type { TopicPartition } from '../../../../src/foundation/base/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type ClusterOptions, untilWhole } from '../../simulator/cluster/assembly.ts'
import { runCluster } from '../../simulator/cluster/run.ts'
import { withoutRecords } from '../../simulator/cluster/scenario.ts'
import { type ClusterWorld, nodeIdOf, nodeNames } from '../../simulator/cluster/world.ts'
import { Client } from '../../simulator/node/client.ts'
import { sleep } from '../../simulator/node/world.ts'
import { schedulePartition, schedulePartitions } from './workload.ts'

/** Runs a cluster whose only clients use a schedule topic. Throws what was violated. */
export function runSchedules(options: ClusterOptions) {
  const scenario = { ...withoutRecords, ...options.scenario }
  return runCluster({ ...options, schedules: true, scenario, aimedFault: loseTail })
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
  pace.wake()
  await sleep(timers, 300)
  simulation.network.cut(leader, follower)
  simulation.network.cut(follower, leader)
  await sleep(timers, 500)
  const server = servers.find(({ host }) => host.name === leader)!
  server.end(false)
  await sleep(timers, 4000)
  // An earlier repair of the link would still deliver the records that were on their way.
  simulation.network.healAll()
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
