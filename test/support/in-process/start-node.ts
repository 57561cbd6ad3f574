import { type NodeOptions, type RunningNode, startNode as startRealNode } from '../../../src/broker/node/index.ts'
import { testThreadCount } from '../vitest/test-threads.ts'
import { inlineThreads } from './inline-threads.ts'

/** `startNode` with the data threads of `ROOKERY_TEST_THREADS`. They are inline, because they must use the test's platform. */
export function startNode(options: NodeOptions): Promise<RunningNode> {
  const { platform, time, interceptor, openLogs } = options
  const threads = inlineThreads(platform, { shared: { time, interceptor, openLogs } })
  return startRealNode({ dataThreads: { count: testThreadCount, threads }, ...options })
}
