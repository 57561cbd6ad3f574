import { existsSync, readdirSync, readFileSync } from 'node:fs'

/** Linux counts the processor time of each thread in nanoseconds. */
export const hasThreadTimes = existsSync(`/proc/self/task/${process.pid}/schedstat`)

/** Starts to measure a process. The returned function gives the processor seconds of each thread since then. */
export function meterThreads(pid: number): () => number[] {
  const before = threadSeconds(pid)
  return () => [...threadSeconds(pid)].map(([id, seconds]) => seconds - (before.get(id) ?? 0))
}

/** By thread id. The main thread's is the pid. */
export function threadSeconds(pid: number): Map<string, number> {
  const seconds = new Map<string, number>()
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      seconds.set(id, Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'latin1'), 10) / 1e9)
    } catch {
      // The thread has just ended.
    }
  }
  return seconds
}
