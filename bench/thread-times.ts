import { existsSync, readdirSync, readFileSync } from 'node:fs'

/** Linux counts the processor time of each thread in nanoseconds. */
export const hasThreadTimes = existsSync(`/proc/self/task/${process.pid}/schedstat`)

/**
 * Starts to measure the threads of some processes. The returned function gives the processor seconds of the thread that
 * has run longest since then, or undefined without `hasThreadTimes`.
 */
export function meterBusiestThread(pids: readonly number[]): () => number | undefined {
  if (!hasThreadTimes) return () => undefined
  const before = threadSeconds(pids)
  return () => Math.max(...[...threadSeconds(pids)].map(([id, seconds]) => seconds - (before.get(id) ?? 0)))
}

function threadSeconds(pids: readonly number[]): Map<string, number> {
  const seconds = new Map<string, number>()
  for (const pid of pids) {
    for (const id of readdirSync(`/proc/${pid}/task`)) {
      try {
        seconds.set(id, Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'latin1'), 10) / 1e9)
      } catch {
        // The thread has just ended.
      }
    }
  }
  return seconds
}
