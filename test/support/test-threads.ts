/** Runs the nodes of `startBroker` and `startCluster` with several data threads, all on the test's event loop. */

const countKey = Symbol.for('rookery.test.dataThreads')
const globals = globalThis as { [countKey]?: number }

/** The number of data threads that `ROOKERY_TEST_THREADS` gives every embedded node. */
export const testThreadCount = Number(process.env.ROOKERY_TEST_THREADS || 1)
if (!Number.isInteger(testThreadCount) || testThreadCount < 1) {
  throw new Error(`ROOKERY_TEST_THREADS=${process.env.ROOKERY_TEST_THREADS}: expected a number from 1`)
}

// vitest.config.ts makes this file a setup file when the variable is set.
globals[countKey] = testThreadCount

/** The brokers that `start` starts have `count` data threads, also after a restart. */
export async function withThreads<T>(count: number, start: () => Promise<T>): Promise<T> {
  globals[countKey] = count
  try {
    return await start()
  } finally {
    globals[countKey] = testThreadCount
  }
}
