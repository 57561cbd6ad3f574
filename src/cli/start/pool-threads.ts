/** The real size of libuv's pool. A preloaded module may have started the pool before `sizeThreadPool` ran. */
import { readdirSync } from 'node:fs'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { isPoolSizeGiven } from '../process/thread-pool.ts'
import { readIfPresent } from './process-limits.ts'

const libuvDefaultThreads = 4
const preloadFlag = /(?:^|\s)(?:-r|--require|--import|--(?:experimental-)?loader)\b/

/** The number of threads to plan with. At least 2: one syncs, one does everything else. Warns if they are too few. */
export function usablePoolThreads(dataThreads: number, logger: Logger): number {
  const given = Number.parseInt(process.env.UV_THREADPOOL_SIZE ?? '', 10)
  const wanted = Number.isNaN(given) ? libuvDefaultThreads : Math.min(Math.max(given, 2), 1024)
  const counted = countPoolThreads()
  const poolThreads = Math.max(2, Math.min(counted ?? wanted, wanted))
  const hasPreload = preloadFlag.test([...process.execArgv, process.env.NODE_OPTIONS].join(' '))
  const advice = `set UV_THREADPOOL_SIZE=${Math.max(wanted, 2 * dataThreads)} or more in the environment that starts Node`
  if (poolThreads < Math.max(wanted, 2 * dataThreads)) {
    logger.warn(
      { poolThreads, dataThreads, advice },
      'the thread pool is too small: disk syncs will delay other file operations',
    )
  } else if (counted === undefined && hasPreload && !isPoolSizeGiven) {
    logger.warn({ advice }, 'a preloaded module may have started the thread pool with too few threads')
  }
  return poolThreads
}

/** Undefined if the system does not show the names of threads. */
function countPoolThreads(): number | undefined {
  const tasks = '/proc/self/task'
  try {
    return (
      readdirSync(tasks).filter((id) => readIfPresent(`${tasks}/${id}/comm`) === 'libuv-worker\n').length || undefined
    )
  } catch {
    return undefined
  }
}
