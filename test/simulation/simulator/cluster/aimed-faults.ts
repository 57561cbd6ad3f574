/**
 * Scripts for planted bugs that random faults seldom show. A script picks its victims by their roles in one partition,
 * so it works with any seed and any order of events.
 */

import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { Client } from '../node/client.ts'
import type { SimulatedTopic } from '../node/history.ts'
import { fetchOnce } from '../node/reading.ts'
import type { ProducerPlan } from '../node/scenario.ts'
import type { Server } from '../node/server.ts'
import { sleep } from '../node/world.ts'
import { untilWhole } from './assembly.ts'
import type { Operator } from './operator.ts'
import { deleteRecords } from './records-deleter.ts'
import type { AimedFault, ClusterRunOptions } from './run.ts'
import type { ClusterScenario } from './scenario.ts'
import { type ClusterWorld, nodeIdOf, nodeName } from './world.ts'

const producer: Omit<ProducerPlan, 'acks' | 'isIdempotent'> = {
  codec: 'none',
  window: 2,
  thinkMs: 40,
  maxRecords: 4,
  maxRecordBytes: 30,
  patienceMs: 1000,
  mischief: 0,
}

/** One partition on all brokers, a producer for each kind of acks, and no random faults. */
const scenario: Partial<ClusterScenario> = {
  topics: [
    {
      name: 'topic0',
      partitionCount: 1,
      isDurable: true,
      hasRetention: true,
      isCompacted: false,
      configs: { 'flush.messages': '1', 'min.insync.replicas': '2' },
    },
  ],
  producers: [
    { ...producer, acks: -1, isIdempotent: true },
    { ...producer, acks: 1, isIdempotent: false },
  ],
  memberCount: 0,
  committerCount: 0,
  hasMoves: false,
  hasDeletions: false,
  hasChurn: false,
  hasSeparateRoles: false,
  isVolatile: false,
  rounds: 0,
}

const settings = ['replica.lag.time.max.ms=1000', 'replica.high.watermark.checkpoint.interval.ms=60000']

/** The options of a run whose only fault is `aimedFault`. */
export function aimed(aimedFault: AimedFault, more: Partial<ClusterRunOptions> = {}): Partial<ClusterRunOptions> {
  return { scenario, settings, aimedFault, ...more }
}

/** Controllers of their own, whose votes can change. */
export const withChangingVoters: Partial<ClusterRunOptions> = {
  separateRoles: true,
  scenario: { ...scenario, isDynamic: true },
}

/** A follower that has left the ISR comes back, and is slow to store what it missed. */
export const returnWithSlowDisk: AimedFault = async (world, topic) => {
  const follower = rolesOf(world, topic).followers[0]!
  const { host } = follower
  follower.end(false)
  await until(world, () => partitionOf(world, topic).isr.length === 2)
  await underLoad(world, 200)
  host.disk.syncUs = [200_000, 300_000]
  follower.start()
  await until(world, () => follower.isUp)
  await underLoad(world, 1000)
  host.disk.syncUs = world.scenario.syncUs
}

/** The ISR shrinks to the leader. One follower then catches up, while the eligible one still lacks records. */
export const pauseFollowers: AimedFault = async (world, topic) => {
  const { followers } = rolesOf(world, topic)
  for (const [index, { host }] of followers.entries()) {
    host.pause()
    await until(world, () => partitionOf(world, topic).isr.length === 2 - index)
  }
  for (const { host } of followers) {
    host.resume()
    await until(world, () => partitionOf(world, topic).isr.includes(nodeIdOf(host.name) as never))
  }
}

/** The leader dies with records that no follower has, and comes back when its successor has written others. */
export const killLeaderThatIsAhead: AimedFault = async (world, topic) => {
  const { leader, followers } = rolesOf(world, topic)
  cutOff(world, leader, followers)
  await underLoad(world, 200)
  await replaceLeader(world, topic)
}

/** The leader dies while its preferred successor is out of the ISR. */
export const killLeaderWhileFollowerLags: AimedFault = async (world, topic) => {
  const { leader, followers } = rolesOf(world, topic)
  cutOff(world, followers[0]!, [leader, followers[1]!])
  await until(world, () => partitionOf(world, topic).isr.length === 2)
  await underLoad(world, 200)
  await replaceLeader(world, topic)
}

/** A leader that no follower hears is asked to delete records, and dies. */
export const deleteAtIsolatedLeader: AimedFault = async (world, topic) => {
  const { leader, followers } = rolesOf(world, topic)
  const client = new Client(world, 'deleter')
  await deleteRecords(client, topic, 0, 1)
  cutOff(world, leader, followers)
  await deleteRecords(client, topic, 0)
  await replaceLeader(world, topic)
  await deleteRecords(new Client(world, 'second-deleter'), topic, 0)
}

/** A reader that has not heard of the new epoch asks the former leader, which has restarted with an old high watermark. */
export const readFromRestartedLeader: AimedFault = async (world, topic) => {
  const { leader, followers } = rolesOf(world, topic)
  const reader = new Client(world, 'stale-reader')
  const read = () => fetchOnce(reader, [{ topic, partition: 0, offset: 0 }], { maxWaitMs: 0, maxBytes: 1000 })
  await read()
  cutOff(world, leader, followers)
  leader.end(false)
  await until(world, () => partitionOf(world, topic).leader !== nodeIdOf(leader.host.name))
  leader.start()
  await until(world, () => leader.isUp)
  await read()
}

/** A broker loses its replica while it is down. */
export const moveAwayFromDeadBroker: AimedFault = async (world, topic) => {
  const { leader, followers } = rolesOf(world, topic)
  leader.end(false)
  const replicas = followers.map(({ host }) => nodeIdOf(host.name))
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, replicas }] }]
  const request = { timeoutMs: 3000, allowReplicationFactorChange: true, topics }
  const client = new Client(world, 'mover')
  for (; ; await client.sleep(50)) {
    const response = await client.request(apis.AlterPartitionReassignments, 1, request)
    if (response?.responses[0]?.partitions[0]?.errorCode === ErrorCode.NONE) break
  }
  await until(world, () => partitionOf(world, topic).replicas.length === replicas.length)
  leader.start()
}

/** All nodes lose power right after an acknowledgement, while syncs are slow. */
export const losePowerDuringSyncs: AimedFault = async (world) => {
  const { servers, history, timers, pace } = world
  for (let round = 0; round < 2; round++) {
    for (const { host } of servers) host.disk.syncUs = [100_000, 200_000]
    const ackedCount = history.count('batch-acked')
    for (; history.count('batch-acked') < ackedCount + 3; pace.refresh()) await sleep(timers, 2)
    for (const server of servers) {
      server.end(true)
      server.host.disk.syncUs = world.scenario.syncUs
    }
    for (const server of servers) server.start()
    await untilWhole(world)
  }
}

/** A voter comes back with an empty disk. It is then the only controller that hears the leader. */
export const wipeVoterAndPauseAnother: AimedFault = async (world, _topic, operator) => {
  const [wiped, paused] = await followingVotersOf(world, operator)
  wiped.end(false)
  wiped.host.disk.wipe()
  wiped.start()
  await until(world, () => wiped.isUp)
  await changeMetadataWithout(world, paused)
  operator.onWiped()
}

/** A voter becomes an observer. It is then the only controller that hears the leader. */
export const removeVoterAndPauseAnother: AimedFault = async (world, _topic, operator) => {
  const [removed, paused] = await followingVotersOf(world, operator)
  operator.takeVote(removed)
  await until(world, () => operator.isSettledBut(removed))
  await changeMetadataWithout(world, paused)
  operator.giveVote(removed)
}

/** The two controllers that don't lead, once all three vote. */
async function followingVotersOf(world: ClusterWorld, operator: Operator): Promise<[Server, Server]> {
  await until(world, () => operator.isSettledBut(world.servers[0]!))
  const isFollowing = (server: Server) => operator.looksAfter(server) && !world.quorumWatch.leads(server.host.name)
  return world.servers.filter(isFollowing) as [Server, Server]
}

async function changeMetadataWithout(world: ClusterWorld, { host }: Server): Promise<void> {
  host.pause()
  const topics = [{ name: 'later', numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }]
  await new Client(world, 'creator').request(apis.CreateTopics, 7, { topics, timeoutMs: 1000, validateOnly: false })
  host.resume()
}

function partitionOf({ watch }: ClusterWorld, { name }: SimulatedTopic) {
  return watch.newest!.topics.byName(name)!.partitions[0]!
}

/** The followers are in the order in which they would be elected. */
function rolesOf(world: ClusterWorld, topic: SimulatedTopic) {
  const { leader, replicas } = partitionOf(world, topic)
  const serverOf = (id: number) => world.servers.find(({ host }) => host.name === nodeName(id))!
  return { leader: serverOf(leader), followers: replicas.filter((id) => id !== leader).map(serverOf) }
}

function cutOff({ simulation }: ClusterWorld, { host }: Server, others: readonly Server[]): void {
  simulation.network.partition(
    [host.name],
    others.map((other) => other.host.name),
  )
}

/** Kills the leader, and starts it again when another one has taken records. Heals the network. */
async function replaceLeader(world: ClusterWorld, topic: SimulatedTopic): Promise<void> {
  const { leader } = rolesOf(world, topic)
  leader.end(false)
  world.simulation.network.healAll()
  await until(world, () => ![-1, nodeIdOf(leader.host.name)].includes(partitionOf(world, topic).leader))
  await underLoad(world, 1000)
  leader.start()
}

async function until(world: ClusterWorld, isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await underLoad(world, 50)
}

/** Clients slow down when nothing happens. This keeps them at full speed. */
async function underLoad({ pace, timers }: ClusterWorld, durationMs: number): Promise<void> {
  for (let leftMs = durationMs; leftMs > 0; leftMs -= 50) {
    pace.refresh()
    await sleep(timers, 50)
  }
}
