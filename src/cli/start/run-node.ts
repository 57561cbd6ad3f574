import {
  type NodeOptions,
  type NodeView,
  type RunningNode,
  raftStorageOnDisk,
  startNode,
} from '../../broker/node/index.ts'
import { CoordinationError } from '../../control-plane/coordination/index.ts'
import { createRealPlatform, createRealThreads, type Platform } from '../../foundation/platform/index.ts'
import type { HttpListener } from '../../http/index.ts'
import { endSignals, exitCodeOfSignal, exitCodes } from '../exit.ts'
import { tuneCollector } from '../process/collector.ts'
import { note } from '../terminal/output.ts'
import { usableThreadCount } from './data-threads.ts'
import { openHttpListener } from './http.ts'
import { usablePoolThreads } from './pool-threads.ts'

interface RunOptions extends Pick<NodeOptions, 'config' | 'logger' | 'topics' | 'users'> {
  /** Aborted when the whole cluster stops. The node then stops without handing over its leaderships. */
  readonly clusterStop?: AbortSignal
  /** Called before the logs are recovered. */
  onStarting?(node: NodeView): void
  onServing(node: RunningNode, http: HttpListener | undefined, threadCount: number): void
}

const quickStartMs = 1000

/** Runs a node in this process until it is stopped. Throws the error that kept it from starting, or that ended it. */
export async function runNode({ clusterStop, onStarting, onServing, ...options }: RunOptions): Promise<void> {
  const threads = createRealThreads()
  const count = usableThreadCount(options.config, threads, options.logger)
  // V8 rejects the compile cache once its flags have changed, and a quick start needs no full collection.
  setTimeout(() => tuneCollector(count), quickStartMs).unref()
  const poolThreads = usablePoolThreads(count, options.logger)
  let http: HttpListener | undefined
  const node = await startUnlessSignalled(
    {
      ...options,
      platform: createRealPlatform(),
      waitsForQuorum: true,
      openConsole: async (view) => {
        onStarting?.(view)
        http = await openHttpListener(view, options.logger)
        return http
      },
      openSchemaRegistry: async (host) =>
        await (await import('../../broker/schema-registry/index.ts')).openSchemaRegistry(host),
      poolThreads,
      openRaftStorage: raftStorageOnDisk,
      threads,
      ...(count > 1 && { dataThreads: { count, threads } }),
    },
    clusterStop,
  )
  if (node === undefined) return
  onServing(node, http, count)
  try {
    await node.ended
  } catch (error) {
    // The node failed. Close its remaining parts before reporting the error.
    await node.stop().catch(() => undefined)
    throw error
  }
}

/**
 * Starts the node with the signals in place from the first moment: the first stops it, even while it starts or waits for others
 * (then the result is undefined), the second ends the process at once.
 */
async function startUnlessSignalled(
  options: NodeOptions & { readonly platform: Platform },
  clusterStop: AbortSignal | undefined,
): Promise<RunningNode | undefined> {
  let node: RunningNode | undefined
  let isStopping = false
  const starting = new AbortController()
  const stop = async (running: RunningNode) => {
    try {
      await running.stop({ handsOver: clusterStop?.aborted !== true })
    } catch (error) {
      const { reportOf } = await import('../terminal/error-report.ts')
      note(`rookery: ${reportOf(error).text}`)
      process.exitCode = exitCodes.error
    }
  }
  const beginStop = (signal?: NodeJS.Signals) => {
    if (isStopping) return
    isStopping = true
    options.logger.info({ signal }, 'stopping')
    starting.abort()
    if (node !== undefined) void stop(node)
  }
  let wasSignalled = false
  const onSignal = (signal: NodeJS.Signals) => {
    if (wasSignalled) process.exit(exitCodeOfSignal(signal))
    wasSignalled = true
    beginStop(signal)
  }
  for (const signal of endSignals) process.on(signal, onSignal)
  if (clusterStop?.aborted) return undefined
  clusterStop?.addEventListener('abort', () => beginStop())
  // A broker that waits for its controllers listens nowhere yet: nothing else would keep the process.
  const stay = setInterval(() => undefined, 60_000)
  try {
    node = await startNode({ ...options, signal: starting.signal })
  } catch (error) {
    if (isStopping && error instanceof CoordinationError && error.reason === 'stopped') return undefined
    throw error
  } finally {
    clearInterval(stay)
  }
  if (!isStopping) return node
  await stop(node)
  return undefined
}
