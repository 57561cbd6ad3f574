import type { TopicMetadata } from '../cluster.ts'

/** With fewer partitions, an uneven spread costs nothing. */
const minPartitions = 3

/** A node that leads far more than its share. */
export interface OverloadedLeader {
  readonly id: number
  readonly leads: number
  /** The partitions that another in-sync replica could lead. */
  readonly partitions: number
}

/** Finds a node with more than twice its share of the leaders, or with nearly all. */
export function findOverloadedLeader(topics: readonly TopicMetadata[]): OverloadedLeader | null {
  const movable = topics
    .flatMap(({ partitions }) => partitions)
    .filter(({ leaderId, isr }) => leaderId >= 0 && isr.length > 1)
  if (movable.length < minPartitions) return null
  const nodeCount = new Set(movable.flatMap(({ isr }) => isr)).size
  const maxLeads = Math.max(minPartitions - 1, movable.length * Math.min(2 / nodeCount, 0.9))
  const found = [...Map.groupBy(movable, ({ leaderId }) => leaderId)].find(([, led]) => led.length > maxLeads)
  return found === undefined ? null : { id: found[0], leads: found[1].length, partitions: movable.length }
}

export function overloadedLeaderText({ id, leads, partitions }: OverloadedLeader): string {
  return `Node ${id} leads ${leads === partitions ? 'all' : `${leads} of`} ${partitions} replicated partitions`
}

export const overloadedLeaderAdvice =
  'After restarts, `rookery leaders elect` returns them to their preferred replicas. Otherwise `rookery rebalance` plans an even spread'
