import type { Placement } from '../../client/engine/index.ts'
import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import type { ClusterLayout, PartitionLayout } from './cluster-layout.ts'
import { type PlanBroker, planReassignments } from './planner/reassignment-plan.ts'

/** A change of a partition's replicas or of its leader. Both lists have the preferred leader first. */
export interface Move extends TopicPartition {
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** The size of one replica. */
  readonly bytes: number
  /** A reassignment of the partition runs already. */
  readonly isRunning: boolean
}

interface Load {
  replicas: number
  leaders: number
  bytes: number
}

export interface BrokerChange {
  readonly id: number
  readonly rack: string | null
  readonly before: Readonly<Load>
  readonly after: Readonly<Load>
}

export interface MovePlan {
  /** In the order of their execution: running reassignments, replicas that must leave, and the rest. */
  readonly moves: readonly Move[]
  readonly brokers: readonly BrokerChange[]
  /** Partitions without a leader. Nothing can be copied from them, so they stay. */
  readonly offline: readonly string[]
  /** Brokers that are down and keep a replica of a moving partition. Such a move would never end. */
  readonly awaitedBrokers: readonly number[]
  /** Brokers that would gain more bytes than their disks have free. */
  readonly overfullBrokers: readonly number[]
  /** The number of partitions that would be in fewer racks, although they keep their replica count. */
  readonly narrowedPartitions: number
}

interface MoveGoal {
  /** Brokers that give up all their replicas. */
  readonly leaving?: readonly number[]
  /** Brokers that keep their replicas and get no new ones. */
  readonly excluded?: readonly number[]
  /** A new replica count. Replicas are then only added and dropped. */
  readonly replicationFactor?: number
}

/** Plans all partitions of `layout`. Throws `UsageError` if a partition needs more brokers than it can get. */
export function planMoves(layout: ClusterLayout, goal: MoveGoal): MovePlan {
  const { leaving = [], excluded = [], replicationFactor } = goal
  const online = layout.partitions.filter(({ leaderId }) => leaderId >= 0)
  const targets = emptiestFirst(layout)
    .filter(({ id }) => !leaving.includes(id))
    .map((broker) => (excluded.includes(broker.id) ? { ...broker, isDown: true } : broker))
  const rules = replicationFactor === undefined ? {} : { replicaCountOf: () => replicationFactor, keepsReplicas: true }
  const planned = new Map(planReassignments(online, targets, rules).map((each) => [partitionName(each), each.replicas]))
  const rank = ({ isRunning, from }: Move) => (isRunning ? 0 : from.some((id) => leaving.includes(id)) ? 1 : 2)
  const moves = online
    .flatMap((partition) => moveOf(partition, planned.get(partitionName(partition)) ?? partition.replicas) ?? [])
    .sort((left, right) => rank(left) - rank(right))
  const brokers = brokerChanges(layout, moves)
  const reassigned = moves.filter(changesReplicas)
  const racks = new Map(layout.brokers.map(({ id, rack }) => [id, rack ?? id]))
  const rackCount = (ids: readonly number[]) => new Set(ids.map((id) => racks.get(id) ?? id)).size
  return {
    moves,
    brokers,
    offline: layout.partitions.filter(({ leaderId }) => leaderId < 0).map(partitionName),
    awaitedBrokers: layout.brokers
      .filter(({ id, isDown }) => isDown === true && reassigned.some(({ to }) => to.includes(id)))
      .map(({ id }) => id),
    overfullBrokers: overfullAmong(layout, brokers),
    narrowedPartitions: reassigned.filter(({ from, to }) => to.length >= from.length && rackCount(to) < rackCount(from))
      .length,
  }
}

/** The brokers that would gain more bytes than their disks have free, if the partitions had these replicas. */
export function brokersWithoutRoom(layout: ClusterLayout, placements: readonly Placement[]): number[] {
  const targets = new Map(placements.map((each) => [partitionName(each), each.replicas]))
  const moves = layout.partitions.flatMap(
    (each) => moveOf(each, targets.get(partitionName(each)) ?? each.replicas) ?? [],
  )
  return overfullAmong(layout, brokerChanges(layout, moves))
}

function overfullAmong(layout: ClusterLayout, brokers: readonly BrokerChange[]): number[] {
  return brokers
    .filter(({ id, before, after }) => after.bytes - before.bytes > freeBytesOf(layout, id))
    .map(({ id }) => id)
}

/** The brokers that must copy the partition. */
export function addedReplicas({ from, to }: Move): number[] {
  return to.filter((id) => !from.includes(id))
}

/** False for a move that only changes the leader. */
export function changesReplicas(move: Move): boolean {
  return move.isRunning || move.from.length !== move.to.length || addedReplicas(move).length > 0
}

/** The planner prefers earlier brokers. That matters to a plan of a few topics, which does not count the others. */
function emptiestFirst({ brokers, sizes }: ClusterLayout): PlanBroker[] {
  const countOf = (id: number) => (sizes.logDirs.get(id) ?? []).reduce((sum, { replicas }) => sum + replicas.length, 0)
  return brokers.toSorted((left, right) => countOf(left.id) - countOf(right.id))
}

function moveOf(layout: PartitionLayout, to: readonly number[]): Move | undefined {
  const { topic, partition, original: from, bytes, isReassigning: isRunning, leaderId, isr } = layout
  const needsElection = leaderId !== to[0] && isr.includes(to[0]!)
  if (!isRunning && !needsElection && to.join() === from.join()) return undefined
  return { topic, partition, from, to, bytes, isRunning }
}

function brokerChanges({ brokers, partitions }: ClusterLayout, moves: readonly Move[]): BrokerChange[] {
  const empty = (id: number, rack: string | null) => ({
    id,
    rack,
    before: { replicas: 0, leaders: 0, bytes: 0 },
    after: { replicas: 0, leaders: 0, bytes: 0 },
  })
  const changes = new Map(brokers.map(({ id, rack }) => [id, empty(id, rack)]))
  const add = (when: 'before' | 'after', replicas: readonly number[], leaderId: number, bytes: number) => {
    for (const id of replicas) {
      if (!changes.has(id)) changes.set(id, empty(id, null)) // unregistered
      const load = changes.get(id)![when]
      load.replicas++
      load.bytes += bytes
      if (id === leaderId) load.leaders++
    }
  }
  const targets = new Map(moves.map((move) => [partitionName(move), move.to]))
  for (const partition of partitions) {
    const { original, replicas, leaderId, bytes } = partition
    const to = targets.get(partitionName(partition))
    add('before', original, leaderId, bytes)
    add('after', to ?? replicas, to?.[0] ?? leaderId, bytes)
  }
  return [...changes.values()].sort((left, right) => left.id - right.id)
}

/** Infinity if the broker does not report it. */
function freeBytesOf({ sizes }: ClusterLayout, brokerId: number): number {
  const directories = sizes.logDirs.get(brokerId)?.filter(({ isOffline }) => !isOffline) ?? []
  if (directories.length === 0) return Number.POSITIVE_INFINITY
  return directories.reduce((sum, { freeBytes }) => sum + (freeBytes ?? Number.POSITIVE_INFINITY), 0)
}
