/** Turns `data.threads` into the number of event loops that a node runs. */
import type { ParsedConfig } from '../../foundation/config/index.ts'
import type { ThreadGroups } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { type ProcessLimits, readProcessLimits } from './process-limits.ts'

const maxAutoThreads = 8
/** A busy node with one event loop. */
const firstThreadBytes = 512 * 2 ** 20
/** A further thread takes about 50 MB when idle. Under load its heap and buffers grow, and the page cache needs room too. */
const furtherThreadBytes = 256 * 2 ** 20

/** The meaning of `auto`: one thread for each whole core, as far as the memory allows. `nodeCount` nodes share the limits. */
export function autoThreadCount({ cores, memoryBytes }: ProcessLimits, nodeCount = 1): number {
  const byMemory = 1 + (memoryBytes / nodeCount - firstThreadBytes) / furtherThreadBytes
  return Math.max(1, Math.floor(Math.min(cores / nodeCount, byMemory, maxAutoThreads)))
}

/** The number of threads that the settings ask for. */
export function wantedThreadCount({ roles, values }: ParsedConfig, nodeCount = 1): number {
  if (!roles.broker) return 1
  if (values.dataThreads !== 'auto') return values.dataThreads
  const { cores, memoryBytes } = readProcessLimits()
  const givenBytes = (values.nodeMemoryBytes ?? Number.POSITIVE_INFINITY) * nodeCount
  return autoThreadCount({ cores, memoryBytes: Math.min(memoryBytes, givenBytes) }, nodeCount)
}

/** The number of threads that the node runs. Warns if that is less than the settings ask for. */
export function usableThreadCount(
  config: ParsedConfig,
  threads: Pick<ThreadGroups, 'canGiveSockets'>,
  logger: Logger,
): number {
  const wanted = wantedThreadCount(config)
  if (wanted === 1 || threads.canGiveSockets) return wanted
  logger.warn(
    { dataThreads: config.values.dataThreads, nodeVersion: process.versions.node, system: process.platform },
    'running with one data thread: this Node.js cannot pass sockets to threads',
  )
  return 1
}

export function threadBannerLines(count: number, where = ''): string[] {
  return count === 1 ? [] : [`  Threads  ${count} data threads${where}`]
}
