import type { InlineParts, NodeOptions } from '../node/index.ts'
import { inlineThreads, type Platform } from '../platform/index.ts'
import type { ReplicaManager } from '../replication/index.ts'

/** Rookery's own tests set this global, to run embedded brokers with several data threads on one event loop. */
const countKey = Symbol.for('rookery.test.dataThreads')

export function testThreadCount(): number {
  return (globalThis as { [countKey]?: number })[countKey] ?? 1
}

/** The data threads of one run of a node. `managers` fills during the start, by thread, and lacks the first. */
export function testThreads(
  count: number,
  platform: Platform,
  parts: InlineParts,
): Pick<NodeOptions, 'dataThreads'> & { readonly managers: ReadonlyMap<number, ReplicaManager> } {
  const managers = new Map<number, ReplicaManager>()
  if (count === 1) return { managers }
  const shared: InlineParts = { ...parts, onAssembled: ({ index, replicas }) => void managers.set(index, replicas) }
  return { dataThreads: { count, threads: inlineThreads(platform, { shared }) }, managers }
}
