import type { InlineParts, NodeOptions } from '../broker/node/index.ts'
import type { ReplicaManager } from '../broker/replication/index.ts'
import type { Platform } from '../foundation/platform/index.ts'

/** Gives one run of a node its data threads. `managers` fills during the start, by thread, and lacks the first. */
export type ThreadHook = (
  platform: Platform,
  parts: InlineParts,
) => Pick<NodeOptions, 'dataThreads'> & { readonly managers: ReadonlyMap<number, ReplicaManager> }

/** An embedded broker has one thread, unless Rookery's own tests have set this global. */
export function threadHook(): ThreadHook {
  return Reflect.get(globalThis, Symbol.for('rookery.test.dataThreads')) ?? (() => ({ managers: new Map() }))
}
