/**
 * `ROOKERY_TEST_THREADS` gives the nodes of a test several data threads. A child process gets real threads. The nodes of
 * `startBroker`, `startCluster` and start-node.ts run theirs on the test's event loop.
 */

import type { InlineParts } from '../../../src/broker/node/index.ts'
import type { ReplicaManager } from '../../../src/broker/replication/index.ts'
import type { ThreadHook } from '../../../src/embedding/thread-hook.ts'
import { inlineThreads } from '../in-process/inline-threads.ts'

function giveEmbeddedBrokers(count: number): void {
  const hook: ThreadHook = (platform, parts) => {
    const managers = new Map<number, ReplicaManager>()
    const shared: InlineParts = { ...parts, onAssembled: ({ index, replicas }) => void managers.set(index, replicas) }
    return { dataThreads: { count, threads: inlineThreads(platform, { shared }) }, managers }
  }
  Reflect.set(globalThis, Symbol.for('rookery.test.dataThreads'), count === 1 ? undefined : hook)
}

/** The number of data threads that `ROOKERY_TEST_THREADS` gives every node. */
export const testThreadCount = Number(process.env.ROOKERY_TEST_THREADS || 1)
if (!Number.isInteger(testThreadCount) || testThreadCount < 1) {
  throw new Error(`ROOKERY_TEST_THREADS=${process.env.ROOKERY_TEST_THREADS}: expected a number from 1`)
}

/** For the environment of a child process. It may be a node, or a program that starts nodes. */
export const threadVariables =
  testThreadCount === 1
    ? {}
    : { ROOKERY_TEST_THREADS: String(testThreadCount), ROOKERY_DATA_THREADS: String(testThreadCount) }

// vitest.config.ts makes this file a setup file when the variable is set.
giveEmbeddedBrokers(testThreadCount)

/** The brokers that `start` starts have `count` data threads, also after a restart. */
export async function withThreads<T>(count: number, start: () => Promise<T>): Promise<T> {
  giveEmbeddedBrokers(count)
  try {
    return await start()
  } finally {
    giveEmbeddedBrokers(testThreadCount)
  }
}
